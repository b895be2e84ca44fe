// Creates a site's node CA and SSH host CA.

import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { issueCertificate } from '../../../shared/trust/issue-certificate.ts';
import { CommandError } from '../../command-error.ts';
import { writeAtomically } from '../../files/write.ts';
import { sitePaths } from '../file-table.ts';
import { lifetimeDays, validity } from './lifetimes.ts';

/**
 * Writes both CAs to a directory. An existing CA is always kept.
 *
 * @returns the paths of the files that were written
 * @throws CommandError if the node CA has only one of its two files, or a file cannot be written
 */
export async function createAuthorities(directory: string, now: Date): Promise<string[]> {
  const { ca_cert: certificate, ca_key: key, ssh_ca_key: sshKey } = authoritySettings(directory);
  if (existsSync(certificate) !== existsSync(key)) {
    throw new CommandError(`only one of ${certificate} and ${key} exists; restore the other from a backup`);
  }
  const written: string[] = [];
  const write = async (path: string, text: string) => {
    await writeAtomically({ path, text, isPrivate: path !== certificate }, false);
    written.push(path);
  };
  await mkdir(directory, { recursive: true });
  if (!existsSync(key)) {
    const { certificatePem, keyPem } = await issueCertificate({
      commonName: `Slipway node CA ${randomBytes(4).toString('hex')}`,
      ...validity(now, lifetimeDays.authority),
      ca: true,
    });
    await write(key, keyPem);
    await write(certificate, certificatePem);
  }
  if (!existsSync(sshKey))
    await write(
      sshKey,
      generateKeyPairSync('ed25519').privateKey.export({ format: 'pem', type: 'pkcs8' }).toString(),
    );
  return written;
}

/** Returns the provisioner's `certificates` settings for the CAs in a directory. */
export function authoritySettings(directory: string): Record<'ca_cert' | 'ca_key' | 'ssh_ca_key', string> {
  return {
    ca_cert: join(directory, sitePaths.nodeCa),
    ca_key: join(directory, sitePaths.nodeCaKey),
    ssh_ca_key: join(directory, sitePaths.sshCaKey),
  };
}
