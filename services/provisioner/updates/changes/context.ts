// Defines the dependencies of changes.

import type { ProfileSet } from '../../content/profiles/profile-set.js';
import type { NodeSelector } from '../../monitoring/selection/selector.js';
import type { Planner } from '../plan/planner.js';
import type { Publisher } from '../revisions/publisher.js';
import type { RevisionStore } from '../revisions/revision-store.js';
import type { RolloutContext, RolloutSite } from '../rollouts/context.js';
import type { Rollouts } from '../rollouts/rollouts.js';
import type { ChangeStore } from './change-store.js';
import type { ContentResults } from './content-results.js';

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
