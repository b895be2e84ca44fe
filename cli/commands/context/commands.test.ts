import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { resolveTarget } from '../../connection/options.ts';

function home(variables: Record<string, string> = {}) {
  const HOME = testFolder();
  const env = { HOME, ...variables };
  const warnings: string[] = [];
  return {
    HOME,
    warnings,
    file: (name: string) => join(HOME, '.config/slipway/contexts', `${name}.json`),
    run: (...argv: string[]) => slipway(argv, { env }),
    add: (name: string) => slipway(['context', 'add', name, '--insecure', '--provisioner', name], { env }),
    target: (options: object = {}, more: Record<string, string> = {}) =>
      resolveTarget(
        'provisioner',
        { timeout: 5, ...options },
        { env: { ...env, ...more }, err: (text) => void warnings.push(text) },
      ),
  };
}

describe('slipway context', () => {
  test('selects the first context, and another one only on request', async () => {
    const { add, run, target } = home();
    await add('a');
    await add('b');
    expect(target()).toMatchObject({ addresses: ['a:7420'], tls: undefined });
    expect(await run('context', 'use', 'b')).toMatchObject({ code: 0, err: '' });
    expect(target().addresses).toEqual(['b:7420']);
    expect((await run('context', 'list')).out).toMatch(/\n +a +a:7420 +a:7412 .*\n\* +b /);
    await run('context', 'remove', 'b');
    expect(() => target()).toThrow('a client certificate is required');
    expect(JSON.parse((await run('context', 'list', '--json')).out).contexts).toMatchObject([
      { name: 'a', current: false },
    ]);
  });

  test('stores absolute paths, which flags and variables override one by one', async () => {
    const { HOME, run, target, warnings } = home();
    const pem = join(HOME, 'all.pem');
    writeFileSync(pem, '');
    await run(
      'context',
      'add',
      'a',
      '--tls-cert',
      relative('.', pem),
      '--tls-key',
      '~/all.pem',
      '--tls-ca',
      pem,
    );
    expect(target({ tlsCert: 'flag' }, { SLIPWAY_TLS_CERT: 'no', SLIPWAY_TLS_CA: 'env' }).tls).toEqual({
      cert: 'flag',
      key: pem,
      ca: 'env',
    });
    expect(target().tls).toEqual({ cert: pem, key: pem, ca: pem });
    expect(target({}, { SLIPWAY_TLS_MODE: 'insecure' }).tls).toBeUndefined();
    expect(warnings).toEqual([]);
    expect(target({ context: 'a' }, { SLIPWAY_PROVISIONER: 'env' }).addresses).toEqual(['env:7420']);
    expect(warnings).toEqual([expect.stringContaining('SLIPWAY_PROVISIONER overrides context a')]);
  });

  test('prefers --context to SLIPWAY_CONTEXT, and that to the current context', async () => {
    const { add, target } = home();
    for (const name of ['a', 'b', 'c']) await add(name);
    expect(target({}, { SLIPWAY_CONTEXT: 'b' }).addresses).toEqual(['b:7420']);
    expect(target({ context: 'c' }, { SLIPWAY_CONTEXT: 'b' }).addresses).toEqual(['c:7420']);
  });

  test('does not use plaintext for an insecure context if the environment names a certificate', async () => {
    const { add, target } = home();
    await add('a');
    expect(() => target({}, { SLIPWAY_TLS_CERT: 'c.pem' })).toThrow('must also be set');
  });

  test('honours XDG_CONFIG_HOME', async () => {
    const XDG_CONFIG_HOME = testFolder();
    await home({ XDG_CONFIG_HOME }).add('a');
    expect(readFileSync(join(XDG_CONFIG_HOME, 'slipway/current-context'), 'utf8')).toBe('a\n');
  });

  test.each([
    [['context', 'add', '../a', '--insecure'], 2, 'is not a context name'],
    [['context', 'add', 'b'], 2, '--tls-cert is missing'],
    [['context', 'add', 'b', '--tls-cert', 'no-such.pem'], 2, 'no-such.pem'],
    [['context', 'add', 'b', '--insecure', '--provisioner', 'p:0'], 2, '--provisioner: '],
    [['context', 'add', 'prod', '--insecure'], 1, 'use --force'],
    [['context', 'use', 'prdo'], 2, 'did you mean prod'],
    [['context', 'remove', 'b'], 2, 'context b does not exist'],
    [['status', '--context', 'b'], 2, 'context b does not exist'],
    [['--context', 'b', 'status'], 2, 'context b does not exist'],
  ])('rejects %j', async (argv, code, message) => {
    const { add, run } = home();
    await add('prod');
    expect(await run(...argv)).toMatchObject({ code, err: expect.stringContaining(message) });
  });

  test.each([
    ['{', 'is not valid JSON'],
    ['[]', 'must contain a JSON object'],
    ['{"provisoner": "a"}', 'did you mean provisioner'],
    ['{"insecure": "false"}', 'insecure must be a boolean'],
  ])('reports the damaged file %s only if it is needed', async (text, message) => {
    const { add, file, run, target } = home();
    await add('a');
    writeFileSync(file('a'), text);
    expect(() => target()).toThrow(message);
    expect(target({ provisioner: 'p', insecure: true }).addresses).toEqual(['p:7420']);
    expect((await run('context', 'list')).out).toContain(message);
  });

  test('reads a file that was saved as UTF-16 with CRLF', async () => {
    const { add, file, target } = home();
    await add('a');
    writeFileSync(file('a'), `\ufeff${readFileSync(file('a'), 'utf8').replaceAll('\n', '\r\n')}`, 'utf16le');
    expect(target().addresses).toEqual(['a:7420']);
  });
});

describe('the context of slipway init', () => {
  test('never replaces or deselects the context of another site', async () => {
    const { HOME, run, target } = home();
    const init = (parent: string, ...flags: string[]) =>
      run('init', join(HOME, parent, 'site'), '--host', '::1', ...flags);
    expect((await init('one')).out).toMatch(/with\sthe\scontext\ssite\./);
    expect((await init('two')).out).toContain('slipway context use site-2\n');
    expect((await init('two', '--force')).out).toContain('slipway context use site-2\n');
    expect((await init('three', '--context', 'lab')).out).toContain('slipway context use lab\n');
    expect((await init('four', '--no-context')).out).toContain('export SLIPWAY_TLS_CERT=');
    expect(target()).toMatchObject({
      addresses: ['[::1]:7420'],
      tls: { ca: join(HOME, 'one/site/certs/ca.pem') },
    });
    expect(JSON.parse((await run('context', 'list', '--json')).out).contexts).toHaveLength(3);
  });

  test('is replaced by variables if it cannot be written', async () => {
    const { HOME, run } = home();
    mkdirSync(join(HOME, '.config'));
    writeFileSync(join(HOME, '.config/slipway'), '');
    expect(await run('init', join(HOME, 'site'), '--host', '::1')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/No context was saved: .*export SLIPWAY_TLS_CERT=/s),
    });
  });
});
