// Renders user data as a cloud-config document or a shell script. Both run the same commands on the node.

import { Document, Scalar, visit } from 'yaml';
import { userDataNotice } from '../../options/token.ts';
import { type Installation, isForServer } from './installation.ts';
import { commands, script } from './script.ts';

export const renderers = { 'cloud-config': cloudConfig, shell: script };

// Amazon EC2's limit, the lowest among the large clouds.
/**
 * User data for a first boot.
 * @limit commands Its script is compressed. If it is still too large, `user-data` warns that some clouds reject it.
 */
const portableBytes = 16 * 1024;

export interface UserData {
  readonly text: string;
  /** True if it is for a first boot, and some clouds reject its size. */
  readonly isTooLarge: boolean;
}

/** Compresses the script only if the user data would otherwise be too large. */
export function render(format: keyof typeof renderers, installation: Installation): UserData {
  const exceedsLimit = (text: string): boolean =>
    !isForServer(installation) && Buffer.byteLength(text) > portableBytes;
  const readable = renderers[format](installation);
  const text = exceedsLimit(readable) ? renderers[format]({ ...installation, isCompressed: true }) : readable;
  return { text, isTooLarge: exceedsLimit(text) };
}

/** The token and the proxy's password are in no command line, where other users and cloud-init's log could see them. */
function cloudConfig(data: Installation): string {
  const document = new Document(
    {
      write_files: data.files.map(({ path, content }) => ({ path, permissions: '0600', content })),
      // cloud-init adds these to the keys from the cloud's metadata, before it runs any command.
      ...(data.sshKeys.length > 0 && { ssh_authorized_keys: data.sshKeys }),
      runcmd: [['sh', '-c', commands({ ...data, files: [], sshKeys: [] })]],
    },
    { version: '1.1' },
  );
  // cloud-init reads YAML 1.1, which rejects some characters and takes others for line breaks. Escapes are safe.
  const unsafe = /[^\n -~]/gu;
  visit(document, {
    Scalar: (_key, node) => {
      if (String(node.value).search(unsafe) >= 0) node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  const text = document
    .toString({ lineWidth: 0, doubleQuotedAsJSON: true, directives: false })
    .replace(unsafe, (character) => `\\U${character.codePointAt(0)?.toString(16).padStart(8, '0')}`);
  return `#cloud-config\n${userDataNotice}\n${text}`;
}
