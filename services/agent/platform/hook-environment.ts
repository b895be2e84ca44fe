// Builds the environment that hooks inherit, so that they work as they do in a login shell and see no secrets.

import { userInfo } from 'node:os';

/** These settings are not secret, and `slipway agent status` in a hook needs them if they are not in the file. */
const passedSettings =
  /^SLIPWAY_(?:CONFIG|DISCOVERY|JWT_FILE|CA|PROVISIONER_NAMES|LISTEN|CALL_HOME(?:_KEEP_OPEN)?|ADVERTISE_HOST|LABELS|(?:STATE|FACTS)_DIR|ALLOWED_PATHS|(?:HOOKS|CLOUD_INIT)_TIMEOUT|EXIT_AFTER_UPGRADE|LOGLEVEL|LOGFILE)$/;

/** Adds the variables that systemd omits for a system service, and removes the other SLIPWAY_ variables. */
export function hookEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const inherited = Object.entries(env).filter(
    ([name]) => !name.startsWith('SLIPWAY_') || passedSettings.test(name),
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
