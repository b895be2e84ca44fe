// Defines the dependencies of changes.

import type { ProfileSet } from '../../content/profiles/profile-set.ts';
import type { NodeSelector } from '../../monitoring/selection/selector.ts';
import type { Planner } from '../plan/planner.ts';
import type { Publisher } from '../revisions/publisher.ts';
import type { RevisionStore } from '../revisions/revision-store.ts';
import type { RolloutContext, RolloutSite } from '../rollouts/context.ts';
import type { Rollouts } from '../rollouts/rollouts.ts';
import type { ChangeStore } from './change-store.ts';
import type { ContentResults } from './content-results.ts';

export interface ChangeContext extends Pick<RolloutContext, 'membership' | 'signal' | 'log'> {
  readonly store: ChangeStore;
  readonly revisions: Pick<RevisionStore, 'history' | 'read' | 'confirm'>;
  readonly publisher: Publisher;
  readonly rollouts: Pick<Rollouts, 'start' | 'stop'>;
  readonly rolloutSite: RolloutSite;
  readonly results: Pick<ContentResults, 'failedUpdates' | 'failedIn'>;
  /** Plans with the revision in use. */
  readonly planner: Planner;
  readonly profiles: { readonly current: ProfileSet };
  readonly nodes: Pick<NodeSelector, 'list' | 'beginSnapshot'>;
  /** Resolves when the events so far are durable. */
  flushEvents(): Promise<void>;
  isPaused(): boolean;
}
