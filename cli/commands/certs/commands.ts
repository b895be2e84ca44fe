// The `slipway certs` commands, which create and renew certificates.

import { X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { type PersonRole, personRoles } from '../../../shared/tls/roles.ts';
import { certificateSha256 } from '../../../shared/trust/report-envelope.ts';
import { UsageError } from '../../command-error.ts';
import {
  type DevelopmentCertificates,
  type DevelopmentFile,
  makeDevelopmentCertificates,
} from '../../site/certs/development.ts';
import { dayMs, periodOf } from '../../site/certs/lifetimes.ts';
import { siteDirectories, siteFiles } from '../../site/file-table.ts';
import { reportingGrants } from '../../site/grants.ts';
import { collectHost } from '../../site/hosts.ts';
import { isSite } from '../../site/layout.ts';
import { type AssumeOption, assumeOption, siteRevocations } from '../../site/revocations.ts';
import type { Terminal } from '../../terminal.ts';
import { defineRenew } from './renew-command.ts';

const defaultDays = 365;
/** Ten years: longer than any certificate needs, and well within the X.509 date range. */
const maxDays = 3650;

export function defineCerts(certs: Command, terminal: Terminal): void {
  defineRenew(certs, terminal);
  certs
    .command('dev')
    .description(
      'Create a development CA and certificates for discovery, the provisioner, an operator and a viewer',
    )
    .argument('<DIR>', 'output directory, created if missing')
    .option('--days <N>', 'validity of the certificates in days', parseDays, defaultDays)
    .option('--host <NAME>', 'additional host name or IP address of the services (repeatable)', collectHost)
    .option('--admin <NAME>', 'additional admin certificate (repeatable)', collectName)
    .option(
      '--operator <NAME>',
      'additional operator certificate, such as one for the dashboard (repeatable)',
      collectName,
    )
    .option(
      '--viewer <NAME>',
      'additional viewer certificate, such as one for a subscriber (repeatable)',
      collectName,
    )
    .option('--force', 'renew the certificates, keeping the existing CA')
    .addOption(assumeOption())
    .addHelpText('after', notes)
    .action(async (directory: string, options: DevOptions) => {
      const site = resolve(directory, '..');
      const { assumeNotRevoked } = options;
      const made = await reportingGrants({ site: isSite(site) ? site : undefined }, terminal, () =>
        makeDevelopmentCertificates({
          directory,
          days: options.days,
          hosts: options.host ?? [],
          clients: clientsOf(options),
          force: options.force === true,
          revocations: isSite(site) ? siteRevocations(site, terminal, { assumeNotRevoked }) : undefined,
          now: terminal.now(),
        }),
      );
      terminal.out(report(made));
      const { until } = periodOf(new X509Certificate(made.authority.certificatePem));
      if (
        made.members.some(({ state }) => state === 'renewed') &&
        until < terminal.now().getTime() + (options.days - 1) * dayMs
      )
        terminal.err(
          `The certificates end early, because their CA does. Extend it with "slipway certs renew ${directory}".\n`,
        );
    });
}

interface DevOptions extends AssumeOption, Partial<Record<PersonRole, readonly string[]>> {
  readonly days: number;
  readonly host?: readonly string[];
  readonly force?: true;
}

const notes = `
Existing files are kept, and only missing ones are created. If an existing certificate was not issued by the CA
in DIR, does not cover every --host or has another role than its flag, the command fails without changes.

--force renews all certificates and keys, which services reload without a restart. It never replaces the CA,
because provisioning tokens pin it. "slipway certs renew" extends the CA, and "slipway ca rotate" replaces it.
If ca.pem has several certificates, the one that matches ca-key.pem issues.
A renewed certificate keeps its host names. To drop one, remove the certificate first.
An additional certificate is renewed only if a flag names it again.

Anyone with ca-key.pem can issue a certificate for any role. To create a site, use "slipway init".
`;

function parseDays(text: string): number {
  const days = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (days < 1 || days > maxDays)
    throw new InvalidArgumentError(`Expected a whole number of days from 1 to ${maxDays}.`);
  return days;
}

/** @throws UsageError if a name has two roles */
function clientsOf(options: DevOptions): Map<string, PersonRole> {
  const clients = new Map<string, PersonRole>();
  for (const role of personRoles) {
    for (const name of new Set(options[role])) {
      if (clients.has(name))
        throw new UsageError(`--${clients.get(name)} and --${role} both name ${name}; choose one role`);
      clients.set(name, role);
    }
  }
  return clients;
}

function collectName(name: string, before: readonly string[] = []): string[] {
  // A name that ends in -key would be another certificate's key file.
  if (!/^[a-z0-9][a-z0-9._-]{0,63}$/.test(name) || name.endsWith('-key'))
    throw new InvalidArgumentError(
      'Expected up to 64 lower-case letters, digits and . _ -, not ending in -key.',
    );
  if (siteFiles.some(({ path }) => path === `${siteDirectories.certificates}/${name}.pem`))
    throw new InvalidArgumentError('One of the standard certificates has that name.');
  return [...before, name];
}

/** Formats the output of `slipway certs dev`: the files and how to use them. */
function report({ directory, authority, members }: DevelopmentCertificates): string {
  const folder = resolve(directory);
  const hash = certificateSha256(new X509Certificate(authority.certificatePem).raw);
  return `${[authority, ...members].map(formatFile).join('\n')}

CA, SHA-256: ${hash}

discovery.yaml:    tls: { cert: ${folder}/discovery.pem, key: ${folder}/discovery-key.pem, ca: ${folder}/ca.pem }
provisioner.yaml:  tls: { cert: ${folder}/provisioner.pem, key: ${folder}/provisioner-key.pem, ca: ${folder}/ca.pem }
nodes:             slipway token provisioning … --ca ${folder}/ca.pem
                   pins the CA's SHA-256 in their token. Alternatively, give them ca.pem (the mock node's --ca).
operators:         grpcurl -cacert ${folder}/ca.pem -cert ${folder}/operator.pem -key ${folder}/operator-key.pem …

Keep the keys private. Anyone with ca-key.pem can issue a certificate for any role.
`;
}

function formatFile({ name, state, certificatePem }: DevelopmentFile): string {
  const { validTo } = new X509Certificate(certificatePem);
  const until = new Date(validTo).toISOString().slice(0, 10);
  return `${state.padEnd(7)}  ${`${name}.pem, ${name}-key.pem`.padEnd(36)}  until ${until}`;
}
