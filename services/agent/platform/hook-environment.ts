// Builds the environment that hooks inherit, so that they work as they do in a login shell and see no secrets.

import { userInfo } from 'node:os';

/** Describes the variables that the agent sets for every hook. */
export const nodeVariables = {
  SLIPWAY_IDENTITY: "The node's identity",
  SLIPWAY_CONFIG_DIR: 'The setting `config_dir`',
};

/** Describes those that it sets only for some hooks. If a hook restarted the agent, the inherited values are stale. */
export const stepVariables = {
  SLIPWAY_RUN_ID: 'The run that delivered the configuration, during its activation or rollback',
  SLIPWAY_RUN_KIND: 'The kind of that run: `provision`, `update` or `renewal`',
  SLIPWAY_PROGRESS_FILE: 'Internal. Do not change it or write to the file',
  SLIPWAY_UPGRADE_REPOSITORY: "For `hooks.upgrade`: the provisioner's `upgrades_repository`",
  SLIPWAY_UPGRADE_VERSION: 'For `hooks.upgrade`: the version in `upgrade`',
};

/** Values for the described variables. The manual shows the descriptions, so a new variable needs one. */
export type HookVariables = {
  readonly [Name in keyof typeof nodeVariables | keyof typeof stepVariables]?: string | undefined;
};

/**
 * The settings that can hold a secret, including commands and URLs. The provisioner's are listed because it may share
 * the agent's environment. test/integration/hook-environment-contract.test.ts compares this with the schemas.
 *
 * Hooks inherit every other SLIPWAY_ variable, even one that is no setting and that the agent warns about at start.
 */
export const secretSettings: readonly string[] = [
  'SLIPWAY_PROXY',
  'SLIPWAY_JOIN_COMMAND',
  'SLIPWAY_SERVICES',
  'SLIPWAY_HOOKS_ACTIVATE',
  'SLIPWAY_HOOKS_CHECK',
  'SLIPWAY_HOOKS_ROLLBACK',
  'SLIPWAY_HOOKS_DEACTIVATE',
  'SLIPWAY_HOOKS_UPGRADE',
  'SLIPWAY_TOKEN',
  'SLIPWAY_CLUSTER_URL',
  'SLIPWAY_WEBHOOKS',
  'SLIPWAY_HELPER',
  'SLIPWAY_UPGRADES_REPOSITORY',
];

/** Adds the variables that systemd omits for a system service, and removes Slipway's secrets. */
export function hookEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const inherited = Object.entries(env).filter(
    ([name]) => !secretSettings.includes(name) && !Object.hasOwn(stepVariables, name),
  );
  const login = loginVariables();
  return { ...login, ...Object.fromEntries(inherited), HOME: env.HOME || login.HOME };
}

function loginVariables(): NodeJS.ProcessEnv {
  try {
    const { homedir, username, shell } = userInfo();
    return { HOME: homedir || '/', USER: username, LOGNAME: username, SHELL: shell || '/bin/sh' };
  } catch {
    // A container can run with a user ID that has no account.
    return { HOME: '/' };
  }
}
