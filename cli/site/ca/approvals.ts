// Writes a copy of each CA's approval into the site. The provisioner repairs an older store from it.
//
// A changed CA file starts no renewals until `ca rotate` has approved the CA in the provisioner's store. A restore of
// an older store would undo that, so the command also saves `node-ca-approval.json` and `ssh-ca-approval.json` beside
// the CAs' keys. The provisioner ignores such a file if it is damaged, is larger than 1 MiB, or approves a CA that
// the provisioner has not loaded.

import {
  type Approvals,
  readApprovalFile,
  sshAuthorityOf,
} from '../../../services/provisioner/offline/ca-approvals.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { authorityDigest } from '../../../shared/tls/certificate-chain.ts';
import { copyOwner, writeAtomically } from '../../files/write.ts';
import { filesOfCa, sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { type Rotation, readRotations } from './rotation.ts';
import { newCaOf } from './rotation-files.ts';

/** The CAs that need an approval. The site CA has statements instead. */
export const approvedCas = ['node', 'ssh'] as const;

type ApprovedCa = (typeof approvedCas)[number];

export interface NewApproval {
  /** The digest of the loaded CA. */
  readonly authority: string;
  readonly sshTrusted: string[];
  readonly at: Date;
}

const credentialKinds = { node: 'TLS_CERTIFICATE', ssh: 'SSH_HOST_CERTIFICATE' } as const;

export function approvalFileOf(site: string, ca: ApprovedCa): string {
  return siteFile(site, sitePaths[`${ca}CaApproval`]);
}

/** Keeps the time of an earlier approval of the same CA, as the store does. @throws CommandError */
export async function saveApproval(
  site: string,
  ca: ApprovedCa,
  { authority, sshTrusted, at }: NewApproval,
): Promise<void> {
  const path = approvalFileOf(site, ca);
  const kind = credentialKinds[ca];
  const earlier = readApprovalFile(path)?.[kind];
  const since = earlier?.authority === authority ? earlier.since : at.getTime();
  const approvals: Approvals = { [kind]: { authority, since }, sshTrusted: ca === 'ssh' ? sshTrusted : [] };
  await writeAtomically({ path, text: `${JSON.stringify(approvals)}\n`, isPrivate: false }, true);
  if (earlier === undefined) copyOwner(siteFile(site, filesOfCa(ca).key), path);
}

/** Derives missing or damaged copies from the finished rotations. 0.4.0 wrote no copies. @throws CommandError */
export async function recoverApprovals(site: string): Promise<void> {
  const rotations = ignoreErrors(() => readRotations(site)) ?? [];
  for (const ca of approvedCas) {
    if (readApprovalFile(approvalFileOf(site, ca)) !== undefined) continue;
    const rotation = rotations.findLast(({ cas }) => cas.includes(ca));
    // The next `ca rotate` approves the CAs of an unfinished one.
    if (rotation?.step !== 'finish') continue;
    const authority = ignoreErrors(() => finalAuthorityOf(rotation, ca));
    if (authority !== undefined)
      await saveApproval(site, ca, { authority, sshTrusted: [], at: new Date(rotation.at) });
  }
}

function finalAuthorityOf(rotation: Rotation, ca: ApprovedCa): string {
  const { signer, own } = newCaOf(rotation, ca);
  return ca === 'ssh' ? sshAuthorityOf(signer) : authorityDigest(own.map(String));
}
