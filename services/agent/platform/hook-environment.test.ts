import { userInfo } from 'node:os';
import { expect, test } from 'vitest';
import { hookEnvironment } from './hook-environment.ts';

test("adds the user's home and name, and keeps values that are set", () => {
  const { homedir, username } = userInfo();
  expect(hookEnvironment({})).toMatchObject({ HOME: homedir, USER: username, LOGNAME: username });
  expect(hookEnvironment({ HOME: '/srv', USER: 'app' })).toMatchObject({ HOME: '/srv', USER: 'app' });
});

test('removes the SLIPWAY_ variables that can hold a secret', () => {
  const secrets = { SLIPWAY_PROXY: 'secret', SLIPWAY_HOOKS_UPGRADE: 'secret', SLIPWAY_TOKEN: 'secret' };
  const others = { SLIPWAY_CONFIG: '/etc/a.yaml', SLIPWAY_STATE_DIR: '/state', LANG: 'C' };
  const env = hookEnvironment({ ...secrets, ...others });
  expect(env).toMatchObject(others);
  expect(Object.values(env)).not.toContain('secret');
});

test("passes on the user's own SLIPWAY_ variables and those of the CLI", () => {
  const env = { SLIPWAY_RACK: 'a1', SLIPWAY_TOKEN_URL: 'u', SLIPWAY_HOOKS_DIR: '/h', SLIPWAY_CONTEXT: 'lab' };
  expect(hookEnvironment(env)).toMatchObject(env);
});

test('drops the variables of the hook that started the agent', () => {
  const names = ['RUN_ID', 'RUN_KIND', 'PROGRESS_FILE', 'UPGRADE_REPOSITORY', 'UPGRADE_VERSION'];
  const env = hookEnvironment(Object.fromEntries(names.map((name) => [`SLIPWAY_${name}`, 'stale'])));
  expect(Object.values(env)).not.toContain('stale');
});
