// Defines the stored approvals of the node CA and the SSH host CA, and decides which of two copies is the later one.

import * as z from 'zod';
import { sshFingerprint } from '../../../shared/trust/ssh.ts';

export const approvedKinds = ['TLS_CERTIFICATE', 'SSH_HOST_CERTIFICATE'] as const;

/** `since` is in Unix milliseconds. */
const approvalSchema = z.object({ authority: z.string(), since: z.number() });

export const approvalsSchema = z.looseObject({
  TLS_CERTIFICATE: approvalSchema.optional(),
  SSH_HOST_CERTIFICATE: approvalSchema.optional(),
  /** The public keys of the old and the new SSH host CA, in that order, while clients need both. */
  sshTrusted: z.array(z.string()).default([]),
});

export type Approval = z.infer<typeof approvalSchema>;
export type Approvals = z.infer<typeof approvalsSchema>;

/** The site's copy of each approval, which is in the directory of the CA's key. */
export const approvalFileNames = { node: 'node-ca-approval.json', ssh: 'ssh-ca-approval.json' } as const;

/** @throws if the text is not such a copy */
export function parseApprovals(text: string): Approvals {
  return approvalsSchema.parse(JSON.parse(text));
}

/** The approvals of one SSH host CA in their order. They all have the same `since`. */
const sshStages = { replacesOld: 0, alone: 1, awaitsNew: 2 } as const;

/** Returns the later approval of each CA. `base` wins a tie. */
export function laterApprovals(base: Approvals, other: Approvals): Approvals {
  const result = { ...base };
  if (replaces(other.TLS_CERTIFICATE, base.TLS_CERTIFICATE)) result.TLS_CERTIFICATE = other.TLS_CERTIFICATE;
  if (replaces(other.SSH_HOST_CERTIFICATE, base.SSH_HOST_CERTIFICATE))
    return { ...result, SSH_HOST_CERTIFICATE: other.SSH_HOST_CERTIFICATE, sshTrusted: other.sshTrusted };
  const isSameSshCa = other.SSH_HOST_CERTIFICATE?.authority === base.SSH_HOST_CERTIFICATE?.authority;
  if (isSameSshCa && sshStageOf(other) > sshStageOf(base)) result.sshTrusted = other.sshTrusted;
  return result;
}

/** Returns the `authority` of an SSH host CA, from its public key as OpenSSH writes it. */
export function sshAuthorityOf(publicKey: string): string {
  const [, base64 = ''] = publicKey.split(' ');
  return sshFingerprint(Buffer.from(base64, 'base64'));
}

function replaces(next: Approval | undefined, previous: Approval | undefined): boolean {
  if (next === undefined) return false;
  if (previous === undefined) return true;
  return next.authority !== previous.authority && next.since > previous.since;
}

function sshStageOf({ SSH_HOST_CERTIFICATE: approval, sshTrusted }: Approvals): number {
  const [oldKey, newKey] = sshTrusted;
  if (oldKey === undefined || newKey === undefined) return sshStages.alone;
  return sshAuthorityOf(oldKey) === approval?.authority ? sshStages.awaitsNew : sshStages.replacesOld;
}
