import { describe, expect, test } from 'vitest';
import { ConfigError } from '../config-error.ts';
import { LocatedConfigError, withVariableOrigins } from './origin.ts';

async function annotate(env: NodeJS.ProcessEnv, ...problems: { path: string; message: string }[]) {
  const original = new ConfigError('the configuration of test', problems);
  const error = await withVariableOrigins(env, () => Promise.reject(original)).catch(
    (thrown: unknown) => thrown,
  );
  return { error: error as ConfigError, isUnchanged: error === original };
}

const wrongFile = { path: 'tls.cert', message: 'a.pem: is no certificate' };

describe('withVariableOrigins', () => {
  test('adds the variable that a setting came from', async () => {
    const { error } = await annotate({ SLIPWAY_TLS_CERT: 'a.pem' }, wrongFile, {
      path: 'targets[1]',
      message: 'is gone',
    });
    expect(error.message).toBe(`2 problems in the configuration of test:
  tls.cert: a.pem: is no certificate (from SLIPWAY_TLS_CERT)
  targets[1]: is gone`);
    const { error: list } = await annotate(
      { SLIPWAY_TARGETS: 'a,b' },
      { path: 'targets[1]', message: 'is gone' },
    );
    expect(list.problems).toEqual([{ path: 'targets[1]', message: 'is gone (from SLIPWAY_TARGETS)' }]);
  });

  test('keeps the error if the setting came from the file or the variable is already named', async () => {
    expect(await annotate({ SLIPWAY_TLS_CERT: '' }, wrongFile)).toMatchObject({ isUnchanged: true });
    const named = { path: 'tls.cert', message: 'is no path (from SLIPWAY_TLS_CERT)' };
    const located = new LocatedConfigError('test', [named]);
    await expect(withVariableOrigins({ SLIPWAY_TLS_CERT: 'a' }, () => Promise.reject(located))).rejects.toBe(
      located,
    );
  });

  test('passes other errors and the result through', async () => {
    const other = new Error('gone');
    await expect(withVariableOrigins({}, () => Promise.reject(other))).rejects.toBe(other);
    expect(await withVariableOrigins({}, async () => 7)).toBe(7);
  });
});
