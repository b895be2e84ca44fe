// The site's copies of the CA approvals, which `slipway ca rotate` writes beside each CA's key.

import { saveApproval } from '../../../../cli/site/ca/approvals.ts';
import { filesOfCa } from '../../../../cli/site/file-table.ts';
import type { ProvisionerConfig } from '../../../../services/provisioner/config.ts';
import { DirectoryDisk, memoryDirectory } from '../../simulation/directory-disk.ts';
import { defaultSettings } from '../../simulation/provisioner.ts';

export type CaKind = 'TLS_CERTIFICATE' | 'SSH_HOST_CERTIFICATE';

export class CaFiles {
  readonly #site = new DirectoryDisk(memoryDirectory());
  readonly settings: ProvisionerConfig['certificates'] = {
    ...defaultSettings.certificates,
    ca_key: this.#createKeyFile('node'),
    ssh_ca_key: this.#createKeyFile('ssh'),
  };

  /** @param at Unix milliseconds */
  saveApproval(kind: CaKind, authority: string, at: number): Promise<void> {
    const ca = kind === 'TLS_CERTIFICATE' ? 'node' : 'ssh';
    return saveApproval(this.#site.root, ca, { authority, sshTrusted: [], at: new Date(at) });
  }

  /** The file is empty, because the simulated signer has its keys in memory. */
  #createKeyFile(ca: 'node' | 'ssh'): string {
    const { key } = filesOfCa(ca);
    this.#site.write(key, '');
    return this.#site.absolute(key);
  }
}
