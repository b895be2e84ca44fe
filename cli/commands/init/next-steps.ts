// Formats what `slipway init` has written, and the steps that follow.

import { unlessLost } from '../../../shared/model/empty-store.ts';
import { joinWords } from '../../../shared/process/shell-words.ts';
import type { SavedContext, SiteContext } from '../../site/context.ts';
import type { CreatedSite } from '../../site/create/create-site.ts';
import { localTokenFile } from '../../site/create/templates.ts';
import { sitePaths } from '../../site/file-table.ts';
import { applySecrets, helmUpgradeWords } from '../../site/kubernetes/advice.ts';
import { placeOf, siteFile } from '../../site/layout.ts';
import type { SiteNetwork } from '../../site/network.ts';
import type { ContainerEngine } from '../../site/runtime/container-engine.ts';
import type { Runtime } from '../../site/runtime/runtime.ts';
import { isPublishing, readSettings } from '../../site/settings.ts';
import { command, prose, step } from './paragraphs.ts';

export interface WrittenSite extends Pick<CreatedSite, 'isNew' | 'preset' | 'settings'> {
  /** An absolute path. */
  readonly site: string;
  readonly network: SiteNetwork;
  readonly runtime: Runtime;
  /** Set for a Compose site. */
  readonly engine: ContainerEngine | undefined;
  readonly context: SiteContext;
  /** Undefined with --no-context. */
  readonly saved: SavedContext | undefined;
  /** True if certs/operator.pem has the admin role. */
  readonly isAdmin: boolean;
  /** True if the store is new, and a person must open it. */
  readonly isClosed: boolean;
}

/** Returns the text, in which only commands are indented. A rewritten site gets only the steps that may be new to it. */
export function nextSteps(written: WrittenSite): string {
  const { site, preset, isNew, isClosed } = written;
  const paragraphs = [
    prose(
      isNew ? `Created a site in ${site}, with its CAs, keys and settings.` : `Rewrote the site in ${site}.`,
    ),
    startStep(written),
    connectionStep(written),
  ];
  if (isClosed)
    paragraphs.push(step(`Open the new store to machines. ${unlessLost}.`, '  slipway identity open --wait'));
  if (isNew) paragraphs.push(profileStep(written), ...machineSteps(written));
  else if (hasSwitchedToPublishing(written))
    paragraphs.push(
      step(
        `${fateOfUnmatched(written)} New machines wait until you publish the profiles:`,
        command('slipway', 'apply', siteFile(site, sitePaths.profiles)),
      ),
    );
  if (preset.startsProduction)
    paragraphs.push(
      step(
        'Schedule a daily backup, encrypted for a public key from age-keygen:',
        '  slipway backup FILE --recipient KEY',
      ),
    );
  return `${paragraphs.join('\n\n')}\n`;
}

function startStep({ site, runtime, engine, preset }: WrittenSite): string {
  switch (runtime) {
    case 'compose': {
      const start = [command('cd', site), `  ${engine?.program} compose up -d`];
      if (!engine?.isRootless) return step('Start the services:', ...start);
      const text = 'Let your rootless engine run without a login, and start the services:';
      return step(text, '  loginctl enable-linger', ...start);
    }
    case 'kubernetes':
      return step(
        `Set image.registry in ${sitePaths.helmValues}, start the services, and point the site's host at the Service slipway:`,
        command('cd', site),
        `  ${applySecrets}`,
        command(...helmUpgradeWords()),
      );
    case 'systemd':
      return 'The units slipway-discovery and slipway-provisioner are enabled and running.';
    case 'manual': {
      const services = [startCommand(site, 'discovery'), startCommand(site, 'provisioner')];
      if (!preset.hasToken) return step('Start the services, each in its own terminal:', ...services);
      const text = 'Start the services, and an agent for this machine, each in its own terminal:';
      return step(text, ...services, startCommand(site, 'agent'));
    }
  }
}

function startCommand(site: string, program: 'discovery' | 'provisioner' | 'agent'): string {
  return command('slipway', program, '--config', siteFile(site, sitePaths[program]));
}

function connectionStep({ context, saved, isAdmin }: WrittenSite): string {
  const holder = `the site's ${isAdmin ? 'admin' : 'operator'}`;
  if (saved?.kind === 'saved') {
    if (saved.isCurrent)
      return prose(`Commands such as "slipway status" connect as ${holder}, with the context ${saved.name}.`);
    return step(`Connect as ${holder}:`, command('slipway', 'context', 'use', saved.name));
  }
  const variables = {
    SLIPWAY_TLS_CERT: context.tls_cert,
    SLIPWAY_TLS_KEY: context.tls_key,
    SLIPWAY_TLS_CA: context.tls_ca,
    SLIPWAY_PROVISIONER: context.provisioner,
    SLIPWAY_DISCOVERY: context.discovery,
  };
  const failure = saved === undefined ? '' : `No context was saved: ${saved.why}. `;
  return step(
    `${failure}Connect as ${holder}. Use a separate terminal, because the services also read these variables:`,
    ...Object.entries(variables).map(([name, value]) => `  export ${name}=${joinWords([value])}`),
  );
}

function hasSwitchedToPublishing({ settings }: WrittenSite): boolean {
  return settings.some(({ changes }) => changes?.some(({ setting }) => setting === 'publish'));
}

/** Names the file that `slipway apply` takes by default, in the directory where the earlier steps leave the user. */
function profileStep(written: WrittenSite): string {
  const { site, runtime } = written;
  const starter = siteFile(site, sitePaths.profiles);
  const unmatched = fateOfUnmatched(written);
  if (!isPublishing(site)) return prose(`Edit ${starter} to choose what nodes receive. ${unmatched}`);
  const isInSite = runtime === 'compose' || runtime === 'kubernetes';
  const file = isInSite
    ? placeOf(sitePaths.profiles, runtime === 'compose' ? 'compose' : 'flat')
    : `./${sitePaths.profiles} (see the example in ${starter})`;
  return step(`Describe your machines in ${file}, and publish it. ${unmatched}`, '  slipway apply');
}

function fateOfUnmatched({ site, preset }: WrittenSite): string {
  const subject = 'A node without a profile';
  if (preset.helper === 'starter') return `${subject} goes to ${sitePaths.helper}.`;
  return `${subject} ${readSettings(site, 'provisioner').has('helper') ? 'goes to your helper' : 'waits'}.`;
}

function machineSteps({ site, network, preset, saved }: WrittenSite): string[] {
  if (network.isLoopback) {
    const limit = prose(
      'Only this machine can join. For others, create a site with a --host that they can reach.',
    );
    return preset.hasToken ? [limit] : [limit, localAgentStep(site)];
  }
  // Without a context, the command would not find a site outside the current directory.
  const userData = command('slipway', 'user-data', ...(saved?.kind === 'saved' ? [] : ['--site', site]));
  const separator = saved?.kind === 'saved' ? ' ' : ' \\\n    ';
  return [
    step(
      'Add a server, with the agent from your release folder. For cloud-init, see "slipway help user-data".',
      `${userData}${separator}--release FOLDER --name NAME --managed | ssh HOST sudo sh`,
    ),
  ];
}

function localAgentStep(site: string): string {
  const token = readSettings(site, 'agent').get('jwt_file') ?? siteFile(site, localTokenFile);
  const flags = [
    ['--uses', '1'],
    ['--signing-key', siteFile(site, sitePaths.signingKey)],
    ['--secret-file', siteFile(site, sitePaths.secret)],
    ['--ca', siteFile(site, sitePaths.siteCa)],
  ];
  return step(
    'To provision this machine, create a limited token, and start an agent:',
    command('slipway', 'token', 'provisioning', token, ...flags.flat()),
    startCommand(site, 'agent'),
  );
}
