// Prepares and starts the temporary site of the demo and of a rehearsal. Like a production site, it has an admin, stores
// secrets and publishes its profiles, so its provisioner has no path to their directory.

import { randomBytes } from 'node:crypto';
import { addAbortListener } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ApplyOptions, type Client, connect, type ProfileFiles } from '../../client/index.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { authoritySettings, createAuthorities } from '../site/certs/authorities.ts';
import { sitePaths } from '../site/file-table.ts';
import type { StackOptions } from './launch/configuration.ts';
import { Stack } from './launch/stack.ts';

/** The profiles with which a site starts. */
export interface FirstProfiles {
  readonly files: ProfileFiles;
  /** Default: profiles.yaml. */
  readonly profilesFile?: string;
  /** The values to store, by name. */
  readonly secrets?: ReadonlyMap<string, string>;
}

const callTimeoutMs = 300_000;

/** Returns the settings of both services that depend on the number of nodes. */
export function fleetSettings(nodes: number): Required<Pick<StackOptions, 'discovery' | 'provisioner'>> {
  // Short enough to retry failed nodes soon, and long enough that a large fleet's sightings do not starve its runs.
  const interval = `${Math.max(5, Math.ceil(nodes / 100))}s`;
  return { discovery: { interval, max_reports_per_second: Math.max(500, nodes) }, provisioner: { interval } };
}

/** Returns a configured stack that has not been started yet. Its token has one use for each node. */
export async function preparePublishingSite(
  options: Pick<StackOptions, 'directory' | 'nodes' | 'credentials' | 'provisioner' | 'swarm'>,
): Promise<Stack> {
  const { directory, nodes } = options;
  const digestKey = join(directory, sitePaths.digestKey);
  await writeFile(digestKey, randomBytes(32).toString('hex'), { mode: 0o600 });
  const secretsDirectory = join(directory, 'secrets');
  await mkdir(secretsDirectory, { mode: 0o700 });
  await createAuthorities(directory, new Date());
  const { discovery, provisioner } = fleetSettings(nodes);
  return await Stack.prepare({
    ...options,
    tls: 'required',
    nodeKeys: true,
    credentials: { ...options.credentials, grantsAdmin: true, maxUses: nodes },
    env: { ...withoutSettings(process.env), TMPDIR: directory },
    discovery,
    provisioner: {
      ...provisioner,
      publish: true,
      secrets_dir: secretsDirectory,
      digest_key_file: digestKey,
      certificates: authoritySettings(directory),
      ...options.provisioner,
    },
  });
}

/** Variables override the services' settings, so those of a real site could name its secrets, store or webhooks. */
export function withoutSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !/^(?:SLIPWAY|OTEL)_/.test(name)));
}

/**
 * Starts the services. If there are profiles, it applies them as the first change, and prints the provisioner's warnings.
 *
 * @throws ServiceEndedError, SlipwayError; AbortError if the signal is aborted
 */
export async function startSite(
  stack: Stack,
  profiles: FirstProfiles | undefined,
  signal: AbortSignal,
): Promise<void> {
  await stack.start('discovery', { signal });
  await stack.start('provisioner', { signal });
  if (profiles === undefined) return;
  const options: ApplyOptions = { profilesFile: profiles.profilesFile, title: 'Add the first profiles' };
  await withClient(stack, signal, async (client) => {
    for (const [name, value] of profiles.secrets ?? []) await client.setSecret(name, value);
    const { value: review } = await client.reviewApply(profiles.files, options).next();
    for (const warning of review?.proposal.warnings ?? [])
      process.stderr.write(`warning: ${printable(warning)}\n`);
    await client.apply(profiles.files, options);
  });
}

/** Connects as the stack's operator. The client's calls fail once the signal is aborted. */
export async function withClient<T>(
  stack: Stack,
  signal: AbortSignal,
  use: (client: Client) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const client = connect({ ...stack.operatorConnection, env: {}, timeoutMs: callTimeoutMs });
  using _ = addAbortListener(signal, () => client.close());
  return await use(client).finally(() => client.close());
}
