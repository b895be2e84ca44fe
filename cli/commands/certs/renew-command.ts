// The `slipway certs renew` command.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { printable } from '../../../shared/telemetry/printable.ts';
import { exitCodes, SilentExitError, UsageError } from '../../command-error.ts';
import { pathsOf } from '../../site/certs/inspect.ts';
import type { Renewal } from '../../site/certs/lifetimes.ts';
import { type RenewOptions, renewCredentials } from '../../site/certs/renew.ts';
import { siteDirectories } from '../../site/file-table.ts';
import { findSite, type SiteChoice, siteOption } from '../../site/find.ts';
import { reportingGrants } from '../../site/grants.ts';
import { collectHost } from '../../site/hosts.ts';
import { secretsReminder } from '../../site/kubernetes/reminder.ts';
import { isSite, systemDirectory } from '../../site/layout.ts';
import { type AssumeOption, assumeOption, connectionsTo, siteRevocations } from '../../site/revocations.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends SiteChoice, AssumeOption {
  readonly host?: string[];
}

export function defineRenew(certs: Command, terminal: Terminal): void {
  certs
    .command('renew')
    .description(
      "Renew the site's CAs, certificates and token that are due or expired, under their existing keys",
    )
    .argument('[DIR]', 'a site, or a directory from "certs dev"')
    .addOption(siteOption())
    .addOption(new Option('--context <NAME>', 'use the site that saved this context').conflicts('site'))
    .option(
      '--host <NAME>',
      "add a host name or IP address to the services' certificates (repeatable)",
      collectHost,
    )
    .addOption(assumeOption())
    .action(async (directory: string | undefined, { host = [], assumeNotRevoked, ...choice }: Options) => {
      if (directory !== undefined && (choice.site ?? choice.context) !== undefined)
        throw new UsageError('pass only one of DIR, --site and --context');
      const place = locate(directory === undefined ? choice : { site: directory }, terminal);
      const { site } = place;
      const revocations =
        site === undefined
          ? undefined
          : siteRevocations(site, terminal, {
              connections: () => connectionsTo(site, terminal, choice.context),
              assumeNotRevoked,
            });
      const results = await reportingGrants({ site, context: choice.context }, terminal, () =>
        renewCredentials({ ...place, hosts: host, revocations, now: terminal.now() }),
      );
      terminal.out(results.map(lineOf).join(''));
      const states = results.map(({ state }) => state);
      if (states.includes('renewed')) {
        terminal.out(
          '\nRunning services reload these files. Copy them to each other machine that uses them.\n',
        );
        for (const line of secretsReminder(place.site)) terminal.out(`${line}\n`);
        if (place.site === systemDirectory) startFailedUnits(terminal);
      }
      if (states.includes('failed')) throw new SilentExitError(exitCodes.failed);
      if (!states.includes('renewed')) terminal.out('\nNothing is due.\n');
    });
}

function locate(choice: SiteChoice, terminal: Terminal): Pick<RenewOptions, 'directory' | 'site'> {
  const named = choice.site && resolve(choice.site);
  if (named && !isSite(named) && existsSync(pathsOf(named, 'ca').certificate)) {
    const parent = dirname(named);
    return {
      directory: named,
      site: isSite(parent) && named === join(parent, siteDirectories.certificates) ? parent : undefined,
    };
  }
  const site = findSite(choice, terminal);
  return { directory: join(site, siteDirectories.certificates), site };
}

function lineOf({ path, state, until = Infinity, note }: Renewal): string {
  const date = Number.isFinite(until) ? `until ${new Date(until).toISOString().slice(0, 10)}` : '';
  const detail = (note?.split('\n') ?? []).map((line) => `${' '.repeat(9)}${printable(line)}\n`).join('');
  return `${state.padEnd(9)}${date.padEnd(18)}${printable(path)}\n${detail}`;
}

/**
 * Starts the services that exited with 2, as they do with an expired certificate, because systemd does not retry them.
 * A unit whose stop failed is also in the failed state, and must stay stopped.
 */
function startFailedUnits(terminal: Terminal): void {
  for (const unit of ['slipway-discovery', 'slipway-provisioner']) {
    const succeeds = (action: string) =>
      spawnSync('systemctl', ['--no-ask-password', action, unit]).status === 0;
    const show = ['show', '--property=ExecMainStatus', '--value', unit];
    const exitCode = spawnSync('systemctl', show, { encoding: 'utf8' }).stdout?.trim();
    if (succeeds('is-failed') && exitCode === '2')
      terminal.out(succeeds('start') ? `Started ${unit}.\n` : `Run "systemctl start ${unit}".\n`);
  }
}
