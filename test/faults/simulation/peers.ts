// Connects the members of a simulated cluster, with direct calls in place of the peer service.

import { ClusterPlanPeers, parseShareRequest } from '../../../services/provisioner/api/cluster/plan-peers.ts';
import { parseQuery, peerSurveyor } from '../../../services/provisioner/api/cluster/surveys.ts';
import type { Membership } from '../../../services/provisioner/cluster/membership.ts';
import { PeerSettings } from '../../../services/provisioner/cluster/peer-settings.ts';
import type { Member } from '../../../services/provisioner/model/member.ts';
import type { SurveyPeers } from '../../../services/provisioner/monitoring/selection/coverage.ts';
import { type Clock, raceAbort } from '../../../shared/async/clock.ts';
import { RevisionFiles } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { SimulatedProvisioner } from './provisioner.ts';

export interface PeerOptions {
  readonly membership: Membership;
  /** Returns the process with this instance ID. */
  readonly processOf: (instance: string) => SimulatedProvisioner | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface SimulatedPeers {
  readonly surveyPeers: SurveyPeers;
  readonly planPeers: ClusterPlanPeers;
  readonly peerSettings: PeerSettings;
}

/** A call to a member that has exited fails at once, as a refused connection does. */
export function connectPeers({ membership, processOf, clock, log }: PeerOptions): SimulatedPeers {
  const { signal } = new AbortController();
  const call = async <T>(
    { instance }: Pick<Member, 'instance'>,
    handle: (peer: SimulatedProvisioner) => Promise<T>,
  ) => {
    const peer = processOf(instance);
    if (peer === undefined || peer.proc.hasExited) throw new Error('the connection was refused');
    return await raceAbort(handle(peer), peer.proc.ended);
  };
  const peers = {
    survey: (member: Member, query: string) =>
      call(member, async ({ nodes }) => JSON.stringify(await nodes.surveyOwnNodes(parseQuery(query)))),
    planShare: (member: Member, json: string) =>
      call(member, async (peer) => {
        const request = parseShareRequest(json);
        const source = request.candidate ? peer.publishing?.publisher.candidate(request.candidate) : peer;
        return JSON.stringify(await source?.planner.ownShare(request, signal));
      }),
    loadCandidate: (member: Member, files: Buffer) =>
      call(member, async ({ publishing }) => {
        await publishing?.publisher.load(RevisionFiles.decode(files), signal);
      }),
  };
  const fetch = (member: Pick<Member, 'instance'>) =>
    call(member, async ({ rolloutSite }) => ({ publish: 'true', profiles: rolloutSite.revision() }));
  const digest = () => fetch(membership.self);
  return {
    surveyPeers: peerSurveyor(membership, peers, clock),
    planPeers: new ClusterPlanPeers({ membership, peers, clock }),
    peerSettings: new PeerSettings({ membership, isPublishing: true, digest, fetch, clock, log }),
  };
}
