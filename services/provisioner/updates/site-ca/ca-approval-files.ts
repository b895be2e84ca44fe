// Reads the copies of the CA approvals that `slipway ca rotate` keeps beside each CA's key.

import { dirname, join } from 'node:path';
import { ignoreErrors } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../../shared/files/text-file.ts';
import { type Approvals, approvalFileNames, parseApprovals } from '../../model/ca-approvals.ts';
import type { CertificateSettings } from '../../model/certificate-settings.ts';

/** Returns undefined if the file is missing or unusable. The store's approval then applies alone. */
export function readApprovalFile(path: string): Approvals | undefined {
  return ignoreErrors(() =>
    parseApprovals(readTextFile(path, maxFileBytes.credential, { regularOnly: true })),
  );
}

/** Returns the usable copies for the configured CAs. */
export function readApprovalFiles({ ca_key, ssh_ca_key }: CertificateSettings): Approvals[] {
  const copies = [readBeside(ca_key, approvalFileNames.node), readBeside(ssh_ca_key, approvalFileNames.ssh)];
  return copies.filter((each) => each !== undefined);
}

function readBeside(keyFile: string | undefined, name: string): Approvals | undefined {
  return keyFile === undefined ? undefined : readApprovalFile(join(dirname(keyFile), name));
}
