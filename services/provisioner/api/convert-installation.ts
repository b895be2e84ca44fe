// Converts a node's installation and running clone to their wire types.

import { CredentialKind } from '../../../shared/gen/slipway/node/v1/installation.ts';
import {
  type InstallationStatus,
  NodeCondition,
  type RunningClone,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { optionalTimestamp, toTimestamp } from '../../../shared/grpc/time.ts';
import { currentInstallation, knownCredentials } from '../model/credential-lifetime.ts';
import type { Diagnosis } from '../model/finding.ts';
import { faultOf, renewalFailureOf } from '../model/node-condition.ts';
import type { NodeRecord } from '../model/node-record.ts';

/** Returns undefined unless the node is confirmed and checks in. */
export function toInstallationStatus(
  record: NodeRecord,
  { condition: assessment }: Diagnosis,
  now: number,
): InstallationStatus | undefined {
  if (assessment === undefined) return undefined;
  const installation = currentInstallation(record);
  return {
    condition: NodeCondition[assessment.condition],
    message: assessment.message,
    configurationId: installation?.configurationId ?? '',
    reported: installation?.source === 'FILES',
    credentials: knownCredentials(record).map((credential) => ({
      kind: CredentialKind[credential.kind],
      name: credential.name,
      path: credential.path ?? '',
      fault: faultOf(credential, now) ?? '',
      notBefore: optionalTimestamp(credential.notBefore),
      expiresAt: optionalTimestamp(credential.expiresAt),
      issuer: credential.issuer ?? '',
      authority: credential.authority,
      renewalFailure: renewalFailureOf(record, credential, now)?.reason ?? '',
    })),
    modifiedPaths: [...(installation?.modifiedPaths ?? [])],
    modifiedCount: installation?.modifiedCount ?? 0,
  };
}

/** Converts the result of `runningClone`. */
export function toWireClone(clone: NodeRecord['conflict']): RunningClone | undefined {
  return (
    clone && { seenAt: toTimestamp(clone.at), address: clone.address, otherAddress: clone.newcomerAddress }
  );
}
