// The `slipway init` command.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { contextNameRule, isContextName } from '../../../client/contexts.ts';
import { loadLmdb } from '../../../services/provisioner/offline/lmdb.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { parseIp } from '../../../shared/net/addresses.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { UsageError } from '../../command-error.ts';
import { yesOption } from '../../confirm.ts';
import { storeOf } from '../../site/backup/site-store.ts';
import { isAdminCertificate } from '../../site/certs/inspect.ts';
import { contextOf, operatorContext, saveSiteContext } from '../../site/context.ts';
import { createSite } from '../../site/create/create-site.ts';
import { siteDirectories, sitePaths } from '../../site/file-table.ts';
import { reportingGrants } from '../../site/grants.ts';
import { type Host, parseHost } from '../../site/hosts.ts';
import { isOnKubernetes, isSite, layoutOf, siteFile } from '../../site/layout.ts';
import { siteNetwork } from '../../site/network.ts';
import { type AssumeOption, assumeOption, siteRevocations } from '../../site/revocations.ts';
import { findContainerEngine } from '../../site/runtime/container-engine.ts';
import { installSite, type Runtime } from '../../site/runtime/runtime.ts';
import { assertSystemdSite } from '../../site/runtime/systemd.ts';
import { settingsSchemas } from '../../site/settings.ts';
import type { Terminal } from '../../terminal.ts';
import { describeChanges } from './changes.ts';
import { prepareStore } from './new-store.ts';
import { nextSteps } from './next-steps.ts';
import { assertNodesAreBound } from './unbound-nodes.ts';
import { offerRevocation, settleOffer, type TokenOffer } from './unlimited-token.ts';

interface Options extends AssumeOption {
  readonly host: Host;
  readonly name?: string;
  readonly production?: true;
  readonly force?: true;
  readonly publish?: true;
  readonly systemd?: true;
  readonly compose?: true;
  readonly kubernetes?: true;
  readonly context?: string | false;
}

const notes = `
A site for a host that other machines can reach is a production site, which publishes its profiles and has no unlimited
token and no helper. A loopback host makes a trial, which has both, unless you pass --production.

The admin of a new site that publishes is named site-admin, and has the certificate certs/operator.pem. In any other new
site, that file has the operator role and the name operator. A renewal keeps the name. "slipway operator add" and
"revoke" also accept the name operator for site-admin.

--force resets the settings that init writes, lists each change, and keeps all other settings. It also keeps site, data_dir,
the kind of site and your own token keys. It renews the certificates, and the unlimited token and the starter
helper if the site has them. It keeps the CAs, the signing key and the provisioning secret, so tokens that were issued
earlier stay valid, and also profiles.yaml and the admin's role. Each edited file is first copied to DIR/replaced. With
--publish, it switches an existing site to published profiles.

--force --production converts a site. If the site has run, its provisioner must be running, and every confirmed node must be
bound to its node key. The command offers to revoke the unlimited token, and --yes accepts that.
`;

/** Adds the options and the action of `slipway init DIR`. */
export function defineInit(init: Command, terminal: Terminal): void {
  init
    .requiredOption(
      '--host <HOST>',
      'the DNS name or IP address at which nodes reach this machine; 127.0.0.1 for a local trial',
      parseHostOption,
    )
    .option('--production', 'make a production site even for a loopback host; with --force, convert a trial')
    .option(
      '--name <NAME>',
      'name of the site, which prompts show and which cannot change later (default: "default")',
      parseSiteName,
    )
    .option('--force', 'write an existing site again')
    .addOption(yesOption())
    .addOption(assumeOption())
    .option(
      '--publish',
      'take the profiles from "slipway apply" instead of files, and give the site an admin',
    )
    .option(
      '--systemd',
      'also install and start the services as systemd units; needs root, and /etc/slipway as DIR',
    )
    .addOption(
      new Option('--compose', 'also write a compose file that runs the services as two containers').conflicts(
        'systemd',
      ),
    )
    .addOption(
      new Option('--kubernetes', 'prepare the site for the Helm chart; implies --publish').conflicts([
        'systemd',
        'compose',
      ]),
    )
    .option(
      '--context <NAME>',
      "name of the saved context (default: the site's name, or the name of DIR); a number is added if another site has it",
      parseContextName,
    )
    .option('--no-context', 'do not save a context')
    .addHelpText('after', notes)
    .action((directory: string, options: Options) => initSite(directory, options, terminal));
}

async function initSite(directory: string, options: Options, terminal: Terminal): Promise<void> {
  if (directory === '') throw new UsageError('DIR is empty. Pass "." for the current directory.');
  if (options.systemd) assertSystemdSite(directory);
  const site = resolve(directory);
  const runtime = chooseRuntime(directory, options);
  // Fail before the first file is written if the provisioner could not start.
  if (needsEventLogHere(site, runtime, terminal)) loadLmdb();
  const engine = runtime === 'compose' ? findContainerEngine(site, terminal) : undefined;
  // A site that has lost its settings still has its credentials.
  const isReplaced = isSite(directory) || existsSync(siteFile(site, sitePaths.operatorCert));
  const { assumeNotRevoked } = options;
  let offer: TokenOffer | undefined;
  const create = () =>
    createSite({
      directory,
      host: options.host,
      name: options.name,
      force: options.force === true,
      production: options.production === true,
      publish: (options.publish ?? options.kubernetes ?? options.production) === true,
      runtime,
      isRootless: engine?.isRootless,
      revocations: isReplaced ? siteRevocations(site, terminal, { assumeNotRevoked }) : undefined,
      beforeWriting: async (preset) => {
        if (preset.isConversion) await assertNodesAreBound(site, terminal);
        if (options.production) offer = await offerRevocation(site, preset, terminal);
      },
      now: terminal.now(),
    });
  const created = await reportingGrants({ site: isReplaced ? site : undefined }, terminal, create);
  const tokenOutcome = offer === undefined ? '' : await settleOffer(site, offer, terminal.now());
  const network = siteNetwork(options.host);
  const context = runtime === 'kubernetes' ? contextOf(site) : operatorContext(site, network);
  const { context: wanted } = options;
  const origin = { kind: created.isNew ? 'NEW_SITE' : 'SAME_SITE' } as const;
  const saved =
    wanted === false
      ? undefined
      : await saveSiteContext(context, { directory: site, wanted, origin, env: terminal.env });
  try {
    await installSite(site, runtime, terminal, { engine });
    const isClosed = await prepareStore({ site, runtime, context, isNew: created.isNew }, terminal);
    const isAdmin = await isAdminCertificate(join(site, siteDirectories.certificates), 'operator');
    terminal.out(
      nextSteps({ ...created, site, network, runtime, engine, context, saved, isAdmin, isClosed }),
    );
  } finally {
    // The files have changed even if a unit does not start, and a second run would have nothing to list.
    if (!created.isNew) terminal.out(describeChanges(site, created, runtime) + tokenOutcome);
  }
}

/** Without an option, an existing site stays in its containers. */
function chooseRuntime(directory: string, { systemd, compose, kubernetes }: Options): Runtime {
  if (systemd) return 'systemd';
  if (kubernetes) return 'kubernetes';
  if (compose || layoutOf(directory) === 'compose') return 'compose';
  return isOnKubernetes(directory) ? 'kubernetes' : 'manual';
}

/** A container brings its own libraries, and a cluster keeps its events in PostgreSQL. */
function needsEventLogHere(site: string, runtime: Runtime, terminal: Terminal): boolean {
  if (runtime === 'compose' || runtime === 'kubernetes') return false;
  return ignoreErrors(() => storeOf(site, terminal).url) === undefined;
}

function parseHostOption(text: string): Host {
  const host = parseHost(text);
  if (host === undefined) {
    throw new InvalidArgumentError('Expected a DNS name or an IP address, without a port or brackets.');
  }
  if (parseIp(host.name)?.range() === 'unspecified') {
    throw new InvalidArgumentError(
      'Nodes cannot connect to a wildcard address. Pass an address of this machine.',
    );
  }
  return host;
}

function parseSiteName(text: string): string {
  const { data, error } = settingsSchemas.provisioner.shape.site.safeParse(text);
  if (error === undefined) return data;
  throw new InvalidArgumentError(`The setting site: ${printable(error.issues[0]?.message ?? 'invalid')}.`);
}

function parseContextName(text: string): string {
  if (isContextName(text)) return text;
  throw new InvalidArgumentError(`Expected ${contextNameRule}.`);
}
