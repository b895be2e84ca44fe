// Carries the shares of a plan, and the candidates that they need, between the members of a cluster.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import type { Clock } from '../../../../shared/async/clock.ts';
import { RevisionFiles } from '../../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { Bundle } from '../../content/profiles/bundle.ts';
import type { PlanPeers, Share, ShareRequest } from '../../updates/plan/shares.ts';
import type { Peers } from './peers.ts';
import { livePeers } from './routed-call.ts';
import { SlowMembers } from './slow-members.ts';

/** It rejects the options of a later release. */
const requestSchema = z.strictObject({
  identities: z.array(z.custom<Identity>((value) => typeof value === 'string')),
  candidate: z.string().optional(),
  isFirstPage: z.boolean(),
  timeoutMs: z.number(),
  allowRemoval: z.boolean().optional(),
  force: z.boolean().optional(),
  reuseAssessments: z.boolean().optional(),
  change: z.enum(['BRIEF', 'FULL']).optional(),
} satisfies Record<keyof ShareRequest, unknown>);

const maxWaitMs = 10_000;
/** A healthy member can miss a shorter deadline. */
const minSlowMs = 2_000;
const loadTimeoutMs = 60_000;

/** @throws RpcError UNIMPLEMENTED */
export function parseShareRequest(json: string): ShareRequest {
  try {
    return requestSchema.parse(JSON.parse(json));
  } catch (cause) {
    throw new RpcError(status.UNIMPLEMENTED, 'this release cannot evaluate the request', { cause });
  }
}

export interface ClusterPlanOptions {
  readonly membership: Pick<Membership, 'view' | 'self' | 'ownerOf'>;
  readonly peers: Pick<Peers, 'planShare' | 'loadCandidate'>;
  readonly clock: Clock;
}

export class ClusterPlanPeers implements PlanPeers {
  readonly #options: ClusterPlanOptions;
  readonly #slow: SlowMembers;

  constructor(options: ClusterPlanOptions) {
    this.#options = options;
    this.#slow = new SlowMembers(options.clock);
  }

  ownerOf(identity: Identity): string | undefined {
    const { membership } = this.#options;
    const owner = membership.ownerOf(identity);
    if (owner === undefined || owner.name === membership.self.name) return undefined;
    return this.#slow.has(owner.name) ? undefined : owner.name;
  }

  async plan(owner: string, request: ShareRequest, signal: AbortSignal): Promise<Share | undefined> {
    const { membership, peers } = this.#options;
    const member = livePeers(membership).find(({ name }) => name === owner);
    if (member === undefined) return undefined;
    // The caller needs the rest of the time to plan the nodes itself.
    const timeoutMs = Math.min(maxWaitMs, request.timeoutMs * 0.4);
    try {
      return JSON.parse(
        await peers.planShare(member, JSON.stringify(request), { timeoutMs, signal }),
      ) as Share;
    } catch (error) {
      if (timeoutMs >= minSlowMs) this.#slow.noteFailure(owner, error);
      return undefined;
    }
  }

  /**
   * Sends a candidate to the other members, and never rejects. Returns the members of another release that have not loaded
   * it, for whatever reason. A member of this release accepts the same files as this one, and a plan can do without it.
   */
  async offer({ profilesFile, files }: Bundle, signal: AbortSignal): Promise<string[]> {
    const { membership, peers } = this.#options;
    const members = livePeers(membership);
    if (members.length === 0) return [];
    const encoded = Buffer.from(RevisionFiles.encode({ profilesFile, files: [...files] }).finish());
    const limits = { timeoutMs: loadTimeoutMs, signal };
    const results = await Promise.allSettled(
      members.map((member) => peers.loadCandidate(member, encoded, limits)),
    );
    const failed = members.filter((_, index) => results[index]?.status === 'rejected');
    return failed.filter(({ version }) => version !== membership.self.version).map(({ name }) => name);
  }
}
