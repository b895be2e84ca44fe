// Formats the steps that follow `slipway init`.

import { unlessLost } from '../../../shared/model/empty-store.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import { lifetimeDays } from '../../site/certs/lifetimes.js';
import type { SavedContext, SiteContext } from '../../site/context.js';
import type { Preset } from '../../site/create/preset.js';
import { localTokenFile } from '../../site/create/templates.js';
import { sitePaths } from '../../site/file-table.js';
import { installCommands } from '../../site/kubernetes/advice.js';
import { siteFile } from '../../site/layout.js';
import type { SiteNetwork } from '../../site/network.js';
import type { ContainerEngine } from '../../site/runtime/container-engine.js';
import type { Runtime } from '../../site/runtime/runtime.js';
import { isPublishing, readSettings } from '../../site/settings.js';

export interface WrittenSite {
  /** An absolute path. */
  readonly site: string;
  readonly network: SiteNetwork;
  readonly runtime: Runtime;
  /** Set for a Compose site. */
  readonly engine: ContainerEngine | undefined;
  readonly preset: Preset;
  readonly context: SiteContext;
  /** Undefined with --no-context. */
  readonly saved: SavedContext | undefined;
  readonly isNew: boolean;
  /** True if the site is new, and its store has yet to be opened. */
  readonly isClosed: boolean;
}

const openStep = `Open the new store, so that machines can enrol:

  slipway identity open --wait

${unlessLost}.

`;

const backupStep = `
Schedule an encrypted backup, for example daily. RECIPIENT is a public key from age-keygen, whose private key you keep elsewhere:

  slipway backup FILE --recipient RECIPIENT
`;

/** Returns the text, in which each command is on an indented line. */
export function nextSteps(written: WrittenSite): string {
  const { site, context, saved, preset, isClosed } = written;
  const adoptsBackups = preset.recommended.some(({ setting }) => setting === 'backup_within');
  return `${written.isNew ? 'Created a site' : 'Rewrote the site'} in ${site}. Its certificates are valid for ${lifetimeDays.service / 365} years; "slipway certs renew" extends them.

${startSteps(written)}

${connectionSteps(context, saved)}
  slipway status
  slipway events
  slipway why IDENTITY

${isClosed ? openStep : ''}${profileSteps(site)}A node that matches no profile ${fateOfUnmatched(written)}.
${machineSteps(written)}
${adoptsBackups ? backupStep : ''}`;
}

function startSteps({ site, runtime, engine, preset }: WrittenSite): string {
  switch (runtime) {
    case 'compose':
      return `Start the services:

  cd ${shellWord(site)}
  ${engine?.program} compose up -d`;
    case 'kubernetes':
      return `Set image.registry in ${sitePaths.helmValues}, start the services, and point the site's host at the Service slipway:

  ${installCommands(site).join('\n  ')}`;
    case 'systemd':
      return 'The units slipway-discovery and slipway-provisioner are enabled and running. Their logs are in the journal.';
    case 'manual': {
      const programs = [
        'discovery',
        'provisioner',
        ...(preset.hasToken ? (['agent'] as const) : []),
      ] as const;
      const agent = preset.hasToken ? ', and an agent for this machine' : '';
      return `Start the services${agent}, each in its own terminal:

  ${programs.map((program) => startCommand(site, program)).join('\n  ')}`;
    }
  }
}

function startCommand(site: string, program: 'discovery' | 'provisioner' | 'agent'): string {
  return `slipway ${program} --config ${pathIn(site, sitePaths[program])}`;
}

/** Ends with the commands, if any, that connect the operator to the site. */
function connectionSteps(context: SiteContext, saved: SavedContext | undefined): string {
  if (saved?.kind === 'saved') {
    const intro = `Watch as the operator. The address and the certificate are saved as the context ${saved.name}`;
    return saved.isCurrent
      ? `${intro}, which is selected:\n`
      : `${intro}:\n\n  slipway context use ${saved.name}`;
  }
  return `${saved === undefined ? '' : `No context was saved: ${saved.why}.\n`}Watch as the operator. Use a separate terminal, because the services also read these variables:

  export SLIPWAY_TLS_CERT=${shellWord(context.tls_cert)}
  export SLIPWAY_TLS_KEY=${shellWord(context.tls_key)}
  export SLIPWAY_TLS_CA=${shellWord(context.tls_ca)}
  export SLIPWAY_PROVISIONER=${shellWord(context.provisioner)} SLIPWAY_DISCOVERY=${shellWord(context.discovery)}`;
}

function profileSteps(site: string): string {
  const profiles = pathIn(site, sitePaths.profiles);
  if (!isPublishing(site)) return `Edit ${profiles} to choose what nodes receive. `;
  return `New machines wait until the profiles are published. Edit ${profiles} to choose what nodes receive, and publish it:

  slipway apply ${profiles}

The profiles can also be in a directory of your own, such as a git checkout: run "slipway apply" there.
Only an admin can publish. To add another, run "slipway operator add NAME --admin".
`;
}

function fateOfUnmatched({ site, preset }: WrittenSite): string {
  if (preset.helper === 'starter') return `goes to ${sitePaths.helper}`;
  return readSettings(site, 'provisioner').has('helper') ? 'goes to your helper' : 'waits until one does';
}

function machineSteps({ site, network, runtime, preset }: WrittenSite): string {
  if (network.isLoopback) {
    const reach =
      runtime === 'kubernetes' ? 'has a loopback address as its host' : 'listens on loopback only';
    const limit = `This site ${reach}. To provision other machines, create a site with a --host that they can reach.`;
    return preset.hasToken ? limit : `${limit}\n${localAgentSteps(site)}`;
  }
  const boot = `To add a running server, with the agent from your release folder:

  slipway user-data --site ${shellWord(site)} --release FOLDER --name NAME --managed | ssh HOST sudo sh

To boot new machines, create user data for cloud-init. Add --package-url if their image lacks the agent:

  slipway user-data --site ${shellWord(site)}`;
  if (readSettings(site, 'provisioner').get('node_keys') === 'required') return boot;
  return `${boot}

Once every agent has a node key, set "node_keys: required" in ${pathIn(site, sitePaths.provisioner)}.`;
}

function localAgentSteps(site: string): string {
  const token = readSettings(site, 'agent').get('jwt_file') ?? siteFile(site, localTokenFile);
  const key = pathIn(site, sitePaths.signingKey);
  const secret = pathIn(site, sitePaths.secret);
  const ca = pathIn(site, sitePaths.siteCa);
  return `To provision this machine, create a limited token, and start an agent:

  slipway token provisioning ${shellWord(token)} --uses 1 --signing-key ${key} --secret-file ${secret} --ca ${ca}
  ${startCommand(site, 'agent')}`;
}

function pathIn(site: string, name: string): string {
  return shellWord(siteFile(site, name));
}

function shellWord(text: string): string {
  return /^[\w./:-]+$/.test(text) ? text : quoteWord(text);
}
