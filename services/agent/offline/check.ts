// Checks a configuration the way the agent does at start, without changing anything.

import { existsSync, statSync } from 'node:fs';
import { readStatedTrust } from '../../../shared/agent/site-ca/stated-trust.ts';
import type { ConfigSource } from '../../../shared/config/load.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { findProcessProblems } from '../../../shared/process/preflight.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { type AgentConfig, defaultListen, loadAgentConfig } from '../config.ts';
import { chooseNode } from '../control/starting-node.ts';
import { readNodeKey } from '../control/state-dir.ts';
import { CopiedDiskError } from '../copied-disk-error.ts';
import { type Credentials, readCredentials } from '../credentials.ts';
import { readCustomFacts } from '../platform/custom-facts.ts';
import { findDirectoryProblem } from '../platform/paths.ts';
import { WritePolicy } from '../platform/write-policy.ts';

/** @throws ConfigError */
export async function checkAgent(source: ConfigSource, warn: (warning: string) => void): Promise<void> {
  const { config, warnings } = loadAgentConfig(source);
  for (const warning of warnings) warn(warning);
  await checkFiles(config, warn);
  // The default address falls back to IPv4, so it works on every machine.
  const listen = config.call_home || config.listen === defaultListen ? undefined : config.listen;
  const problems = await findProcessProblems({ logfile: config.logfile, listen }, warn);
  try {
    await readSavedState(config, warn);
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    problems.push({ path: 'state_dir', message: error.message });
  }
  if (problems.length > 0) throw new ConfigError('the configuration of agent', problems);
  if (config.facts_dir !== undefined) readCustomFacts(config.facts_dir, warn);
}

/**
 * Validates the saved state and returns the node's identity, which may depend on it.
 *
 * @throws StartError if the state is damaged; ConfigError if the machine has no usable name; CopiedDiskError
 */
export async function readSavedState(
  config: AgentConfig,
  warn: (warning: string) => void,
): Promise<Identity> {
  readStatedTrust(config.state_dir);
  const { identity, refusedCopy } = await chooseNode(config, warn);
  if (refusedCopy !== undefined) throw new CopiedDiskError(refusedCopy);
  return identity;
}

/**
 * Checks the files and directories that the settings name, and returns the credentials.
 *
 * @throws ConfigError
 */
export async function checkFiles(config: AgentConfig, warn: (warning: string) => void): Promise<Credentials> {
  // A damaged key is reported with the rest of the saved state.
  const key = await readNodeKey(config.state_dir).catch(() => undefined);
  const credentials = await readCredentials(config, Date.now(), warn, key?.enrolment);
  const problems = (['config_dir', 'state_dir'] as const).flatMap((path) => {
    const message = findDirectoryProblem(config[path]);
    return message === undefined ? [] : [{ path, message }];
  });
  if (
    problems.length === 0 &&
    ((statSync(config.state_dir, { throwIfNoEntry: false })?.mode ?? 0) & 0o002) !== 0
  ) {
    problems.push({ path: 'state_dir', message: `${config.state_dir} must not be writable by all users` });
  }
  if (problems.length > 0) throw new ConfigError("the agent's directories", problems);
  for (const directory of config.allowed_paths) {
    if (existsSync(directory)) continue;
    warn(`allowed_paths: ${directory} does not exist; the agent creates it when a file is delivered there`);
  }
  for (const setting of ['jwt_file', 'ca'] as const) {
    if (!isDeliverable(config[setting], config)) continue;
    warn(
      `${setting}: a delivered file can replace ${config[setting]}, and so change the CA that this node trusts; move it out of config_dir, allowed_paths and the services' paths`,
    );
  }
  return credentials;
}

function isDeliverable(path: string | undefined, config: AgentConfig): boolean {
  try {
    return path !== undefined && new WritePolicy(config).resolve(path) !== '';
  } catch {
    return false;
  }
}
