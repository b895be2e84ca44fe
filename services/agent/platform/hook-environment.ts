// Builds the environment that hooks inherit, so that they work as they do in a login shell and see no secrets.

import { userInfo } from 'node:os';

/**
 * Matches the settings that can hold a secret, including commands and URLs. The provisioner's are listed because it may
 * share the agent's environment. test/integration/hook-environment-contract.test.ts compares this with the schemas.
 */
const secretSettings =
  /^SLIPWAY_(?:PROXY|JOIN_COMMAND|HOOKS_(?:ACTIVATE|CHECK|ROLLBACK|DEACTIVATE|UPGRADE)|SERVICES|TOKEN|CLUSTER_URL|WEBHOOKS|HELPER|UPGRADES_REPOSITORY)$/;

/** The agent sets these for some hooks. If a hook restarted the agent, the inherited values are stale. */
const hookVariables = /^SLIPWAY_(?:RUN_(?:ID|KIND)|PROGRESS_FILE|UPGRADE_(?:REPOSITORY|VERSION))$/;

/** Adds the variables that systemd omits for a system service, and removes Slipway's secrets. */
export function hookEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const inherited = Object.entries(env).filter(
    ([name]) => !secretSettings.test(name) && !hookVariables.test(name),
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
