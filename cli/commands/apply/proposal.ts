// Reads the revision that the command applies, and proposes it to the provisioner.

import { ChangeApi, type ChangeSource } from '../../../client/change-api.ts';
import { type Bundle, loadBundle, type ProfileSet } from '../../../services/provisioner/offline/profiles.ts';
import { Change, type UndoDefaults } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { ProposeRevisionResponse } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import type { Call } from '../../connection/call.ts';
import { fetchBundle } from '../../connection/revisions.ts';

export interface Candidate {
  readonly bundle: Bundle;
  readonly set: ProfileSet;
  readonly commit: string;
  /** Those of the commit, unless the files differ from it. */
  readonly subject?: string | undefined;
  readonly author?: string | undefined;
  /** The directory of the checkout. A stored revision has none. */
  readonly directory?: string;
  /** See CheckedCheckout. */
  readonly mayBeStale?: boolean;
}

export interface Undo {
  readonly change: Change;
  /** Newest first. */
  readonly withdrawn: readonly Change[];
  readonly defaults: UndoDefaults | undefined;
}

export interface Proposal {
  readonly candidate: Candidate;
  readonly source: ChangeSource;
  /** The provisioner's first answer, on which the review rests. */
  readonly response: ProposeRevisionResponse;
  readonly undo?: Undo;
  /** True if the candidate has other files than the current revision. */
  readonly replaces: boolean;
  /** False if the revision is already current and in use. */
  readonly publishes: boolean;
}

/** Returns a stored revision as a candidate. @throws CommandError */
export async function readStored(call: Call, id: string, commit: string): Promise<Candidate> {
  const bundle = await fetchBundle({ call }, id);
  return { bundle, set: (await loadBundle(bundle)).set, commit };
}

/** @throws CommandError */
export async function proposeCandidate(call: Call, candidate: Candidate): Promise<Proposal> {
  const { proposal } = await new ChangeApi(call).propose(sourceOf(candidate));
  return proposalOf(candidate, proposal);
}

/** @param typed an ID of the change to undo, or its beginning @throws CommandError */
export async function proposeUndo(call: Call, typed: string): Promise<Proposal> {
  const { proposal, undo } = await new ChangeApi(call).propose({ undo: typed });
  const { change = Change.create(), withdrawn = [], defaults, commit = '' } = undo ?? {};
  const candidate = await readStored(call, proposal.id, commit);
  return { ...proposalOf(candidate, proposal), undo: { change, withdrawn, defaults } };
}

function proposalOf(candidate: Candidate, response: ProposeRevisionResponse): Proposal {
  const replaces = response.id !== response.currentId;
  const publishes = replaces || response.needsPublishing;
  return { candidate, source: sourceOf(candidate), response, replaces, publishes };
}

function sourceOf({ bundle: { profilesFile, files } }: Candidate): ChangeSource {
  return { files: { profilesFile, files: [...files] } };
}
