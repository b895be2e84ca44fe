// Checks that mock nodes are enrolled and have what the tests' default profile delivers.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { filesOfNodes, type NodeFiles } from './node-files.ts';

/**
 * Returns one message for each failed check. Every run creates a new key, so a certificate that does not match its key
 * shows a mix of two runs.
 *
 * @throws Error if a file is missing
 */
export function profileProblems(stack: Stack, nodes: readonly NodeFiles[] = filesOfNodes(stack)): string[] {
  const authority = new X509Certificate(readFileSync(join(stack.directory, sitePaths.nodeCa)));
  return nodes.flatMap((node) => {
    const { identity } = node;
    const read = (path: string) => node.read(`helper-files/etc/${path}`);
    const certificate = new X509Certificate(read('nginx/tls/cert.pem'));
    const [, sshCertificate = ''] = read('ssh/ssh_host_ed25519_key-cert.pub').split(' ');
    const checks = {
      'is enrolled': JSON.parse(node.read('node-key.json')).enrolment?.bound === true,
      'has its own site.conf': read('nginx/site.conf') === `server_name ${identity};\n`,
      'has a certificate for its name': certificate.subjectAltName === `DNS:${identity}`,
      'has a certificate from the node CA': certificate.verify(authority.publicKey),
      'has the key of its certificate': certificate.checkPrivateKey(
        createPrivateKey(read('nginx/tls/key.pem')),
      ),
      'has an SSH certificate for its name': Buffer.from(sshCertificate, 'base64').includes(identity),
    };
    return Object.entries(checks).flatMap(([check, holds]) =>
      holds ? [] : [`expected that ${identity} ${check}`],
    );
  });
}
