// Reads the revision that the command applies, and proposes it to the provisioner.

import { type Bundle, loadBundle, type ProfileSet } from '../../../services/provisioner/offline/profiles.js';
import {
  Change,
  ChangeServiceService,
  type UndoDefaults,
} from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import {
  ProposeRevisionResponse,
  RevisionServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { CommandError } from '../../command-error.js';
import { fetchBundle } from '../../connection/revisions.js';
import type { Call } from '../../rollout/follow.js';

export interface Candidate {
  readonly bundle: Bundle;
  readonly set: ProfileSet;
  readonly commit: string;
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

/** Returns a stored revision as a candidate. @throws CommandError */
export async function readStored(call: Call, id: string, commit: string): Promise<Candidate> {
  const bundle = await fetchBundle({ call }, id);
  return { bundle, set: (await loadBundle(bundle)).set, commit };
}

/** Methods reject with a CommandError. */
export class Proposal {
  readonly candidate: Candidate;
  /** The provisioner's first answer, on which the review rests. */
  readonly response: ProposeRevisionResponse;
  readonly undo: Undo | undefined;
  readonly #call: Call;

  static async open(call: Call, candidate: Candidate): Promise<Proposal> {
    return new Proposal(call, candidate, await propose(call, candidate.bundle));
  }

  /** @param typed the ID of the change to undo, or its beginning */
  static async openUndo(call: Call, typed: string): Promise<Proposal> {
    const response = await call(ChangeServiceService.proposeUndo, { change: typed });
    const { proposal = ProposeRevisionResponse.create(), change = Change.create(), withdrawn } = response;
    const candidate = await readStored(call, proposal.id, response.commit);
    return new Proposal(call, candidate, proposal, { change, withdrawn, defaults: response.defaults });
  }

  private constructor(call: Call, candidate: Candidate, response: ProposeRevisionResponse, undo?: Undo) {
    this.#call = call;
    this.candidate = candidate;
    this.response = response;
    this.undo = undo;
  }

  /** True if the candidate has other files than the current revision. */
  get replaces(): boolean {
    return this.response.id !== this.response.currentId;
  }

  /** False if the revision is already current and in use. */
  get publishes(): boolean {
    return this.replaces || this.response.needsPublishing;
  }

  /** Runs a call that needs the candidate. A member evicts it after a while, and a reconnection can reach another member. */
  async withCandidate<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!hasReason(error, 'CANDIDATE_UNKNOWN')) throw error;
      await propose(this.#call, this.candidate.bundle);
      return await work();
    }
  }
}

/** Returns true if a call has failed with this reason. */
export function hasReason(error: unknown, reason: string): boolean {
  return error instanceof CommandError && error.cause instanceof RpcError && error.cause.reason === reason;
}

function propose(call: Call, { profilesFile, files }: Bundle): Promise<ProposeRevisionResponse> {
  return call(RevisionServiceService.proposeRevision, { files: { profilesFile, files: [...files] } });
}
