import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

function file(text: string): string {
  const path = join(testFolder(), 'slipway.yaml');
  writeFileSync(path, text);
  return path;
}

const insecure = 'tls: {mode: insecure}\n';
const unverified = `${insecure}features: {jwt: false}\ndiscovery: [d:1]\n`;

describe('slipway config check', () => {
  test('accepts a valid configuration and prints its warnings', async () => {
    const { code, out, err } = await slipway(['config', 'check', 'discovery', file(insecure)]);
    expect({ code, out }).toEqual({ code: 0, out: 'ok: the discovery configuration is valid\n' });
    expect(err).toMatch(/^warning: tls\.mode is insecure: /m);
    expect(err).toMatch(/^warning: jwt_verify_cert is not set/m);
  });

  test('warns, but succeeds, if the helper cannot be started', async () => {
    const text = `${unverified}helper: no-such-helper.py --all\n`;
    const { code, err } = await slipway(['config', 'check', 'provisioner', file(text)]);
    expect(code).toBe(0);
    expect(err).toMatch(/^warning: helper .*no-such-helper\.py.*; runs will fail until it can be started$/m);
  });

  test('warns about a secret in the file only if git would commit it', async () => {
    const plain = `${unverified}helper: sh\n`;
    const path = file(`${plain}token: s3cret\n`);
    const env = { PATH: process.env.PATH ?? '' };
    const git = (...args: string[]) =>
      execFileSync('git', args, { cwd: join(path, '..'), env, stdio: 'pipe' });
    const check = (...flags: string[]) =>
      slipway(['config', 'check', 'provisioner', path, ...flags], { env });
    const warning = /^warning: token: .* add it to \.gitignore/m;
    const outside = await check('--json');
    expect(outside.err).toBe('');

    git('init');
    expect(await check('--json')).toMatchObject({
      code: 0,
      out: outside.out,
      err: expect.stringMatching(warning),
    });
    writeFileSync(join(path, '../.gitignore'), 'slipway.yaml\n');
    expect((await check()).err).not.toMatch(warning);
    git('add', '--force', path);
    const { err } = await check();
    expect(err).toMatch(warning);
    expect(err).not.toContain('s3cret');
    writeFileSync(path, plain);
    expect((await check()).err).not.toContain('.gitignore');
  });

  test('warns about tracing variables that the start would ignore', async () => {
    const text = `${unverified}helper: sh\ndata_dir: data\n`;
    const env = { OTEL_EXPORTER_OTLP_ENDPOINT: 'collector:4318' };
    const { code, err } = await slipway(['config', 'check', 'provisioner', file(text)], { env });
    expect(code).toBe(0);
    expect(err).toMatch(/^warning: traces are not exported: /m);
  });

  test.each(['events/data.mdb', 'nodes.journal'])('fails if %s cannot be opened', async (name) => {
    const path = file(`${unverified}helper: sh\ndata_dir: data\n`);
    mkdirSync(join(path, '../data', name), { recursive: true });
    const { code, err } = await slipway(['config', 'check', 'provisioner', path]);
    expect(code).toBe(2);
    expect(err).toContain(name);
  });

  test('fails if logfile is a socket, as /dev/log is', async () => {
    const path = file(`${insecure}logfile: log\n`);
    const server = createServer().listen(join(path, '../log'));
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { code, err } = await slipway(['config', 'check', 'discovery', path]);
    expect(code).toBe(2);
    expect(err).toContain('logfile: cannot be opened');
  });

  test('prints every problem with its path', async () => {
    const path = file(
      'tls: {mode: insecure}\nworkers: -1\nhlper: x\ndiscovery: [d:1]\nfeatures: {jwt: false}\n',
    );
    const { code, out, err } = await slipway(['config', 'check', 'provisioner', path]);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toContain(`3 problems in the configuration of provisioner (${path} and the environment):`);
    for (const problem of ['  workers: expected', '  hlper: ', '  helper: is required'])
      expect(err).toContain(problem);
  });

  test('opens every file that the configuration names', async () => {
    const text = 'tls: {cert: c.pem, key: k.pem, ca: ca.pem}\njwt_verify_cert: v.pem\ntargets: [list.txt]\n';
    const { code, err } = await slipway(['config', 'check', 'discovery', file(text)]);
    expect(code).toBe(2);
    for (const setting of ['tls.cert: ', 'tls.key: ', 'tls.ca: ', 'jwt_verify_cert: ', 'targets[0]: ']) {
      expect(err).toContain(`  ${setting}`);
    }
  });

  test('applies environment variables', async () => {
    const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_CONFIG: file(''), SLIPWAY_INTERVAL: 'often' };
    const { code, err } = await slipway(['config', 'check', 'discovery'], { env });
    expect(code).toBe(2);
    expect(err).toMatch(/interval: .*SLIPWAY_INTERVAL/);
  });

  test('names the environment variable that set an unreadable file', async () => {
    const env = { SLIPWAY_TLS_CERT: '/no/such.pem' };
    const text = 'tls: {key: k.pem, ca: ca.pem}\n';
    const { code, err } = await slipway(['config', 'check', 'discovery', file(text)], { env });
    expect(code).toBe(2);
    expect(err).toMatch(/ {2}tls\.cert: \/no\/such\.pem: .*\(from SLIPWAY_TLS_CERT\)$/m);
    expect(err).toMatch(/ {2}tls\.key: [^\n]*ENOENT[^()]*$/m);
  });

  test('prints JSON with --json', async () => {
    const argv = ['config', 'check', 'provisioner', file(`${unverified}`), '--json'];
    const { code, out } = await slipway(argv);
    expect(code).toBe(2);
    expect(JSON.parse(out)).toMatchObject({ ok: false, problems: [{ path: 'helper' }] });
  });

  test('rejects a missing file, and a service that has no configuration file', async () => {
    expect(await slipway(['config', 'check', 'discovery', '/no/such.yaml'])).toMatchObject({
      code: 2,
      out: '',
    });
    expect(await slipway(['config', 'check', 'mock-node'])).toMatchObject({ code: 2 });
  });
});
