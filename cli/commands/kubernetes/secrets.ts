// The `slipway kubernetes secrets` command.

import { type Command, InvalidArgumentError } from 'commander';
import { stringify } from 'yaml';
import { printable } from '../../../shared/telemetry/printable.ts';
import { findSite, type SiteChoice, siteOption } from '../../site/find.ts';
import { assertRecordedKey, recordKey } from '../../site/kubernetes/key-record.ts';
import { siteSecrets } from '../../site/kubernetes/site-secrets.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends SiteChoice {
  readonly release: string;
  readonly acceptKey?: true;
}

const help = `
The output has private keys. Apply it again after each change to the site's files, such as a renewal or a rotation.
Pods reload the files, but need "kubectl rollout restart" for changed settings.`;

export function defineSecrets(kubernetes: Command, terminal: Terminal): void {
  kubernetes
    .command('secrets')
    .description("Print the site's settings and keys as the Secrets that the Helm chart mounts")
    .addOption(siteOption())
    .option('--release <NAME>', 'the name of the Helm release', parseRelease, 'slipway')
    .option(
      '--accept-key',
      "record the current digest_key_file as the site's, although it may replace the cluster's",
    )
    .addHelpText('after', help)
    .action(async ({ release, acceptKey, ...choice }: Options) => {
      const warn = (message: string) => terminal.err(`warning: ${printable(message)}\n`);
      const labels = { 'app.kubernetes.io/name': 'slipway', 'app.kubernetes.io/instance': release };
      const site = findSite(choice, terminal);
      const secrets = siteSecrets(site, warn);
      if (acceptKey) await recordKey(site);
      assertRecordedKey(site, warn);
      for (const [name, { data }] of secrets) {
        const metadata = { name: `${release}-${name}`, labels };
        const secret = { apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', data };
        // kubectl reads YAML 1.1, in which a name such as "no" or "1_0" needs quotes.
        terminal.out(`---\n${stringify(secret, { compat: 'yaml-1.1', lineWidth: 0 })}`);
      }
    });
}

function parseRelease(text: string): string {
  if (/^[a-z][a-z0-9-]{0,39}(?<!-)$/.test(text)) return text;
  throw new InvalidArgumentError(
    'Expected at most 40 lower-case letters, digits and inner hyphens, starting with a letter.',
  );
}
