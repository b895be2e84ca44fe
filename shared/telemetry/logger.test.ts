import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import type { Logger } from 'pino';
import { afterEach, describe, expect, it } from 'vitest';
import { Secret } from '../trust/secret.ts';
import { createLogger, loggerTo, prettyTo } from './logger.ts';

const folders: string[] = [];

afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

function folder(): string {
  const made = mkdtempSync(join(tmpdir(), 'slipway-logger-'));
  folders.push(made);
  return made;
}

/** Returns the parsed lines that a debug-level logger wrote. */
function lines(write: (log: Logger) => void): Record<string, unknown>[] {
  const written: string[] = [];
  write(
    loggerTo({ write: (line) => written.push(line) }, { service: 'discovery', site: 'lab', level: 'debug' }),
  );
  return written.map((line) => JSON.parse(line));
}

describe('createLogger', () => {
  it('writes JSON with service, site, level as a word and ISO time', () => {
    const [line] = lines((log) => log.info({ identity: 'n1' }, 'hello'));
    expect(line).toEqual({
      service: 'discovery',
      site: 'lab',
      level: 'info',
      time: expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
      identity: 'n1',
      msg: 'hello',
    });
  });

  it('escapes terminal control characters without losing them', () => {
    const untrusted = 'node output \u001b[2J\u009b1m\u202e';
    const written: string[] = [];
    const log = loggerTo(
      { write: (line) => written.push(line) },
      { service: 'discovery', site: 'lab', level: 'debug' },
    );
    log.warn({ err: new Error(untrusted), message: untrusted }, untrusted);
    expect(written.join('').trimEnd()).not.toMatch(/[\p{Cc}\p{Cf}]/u);
    expect(JSON.parse(written.join(''))).toMatchObject({
      err: { message: untrusted },
      message: untrusted,
      msg: untrusted,
    });
  });

  it('escapes control characters in pretty output, including stack traces', async () => {
    const terminal = new PassThrough();
    const log = loggerTo(prettyTo(terminal, false), { service: 'discovery', site: 'lab', level: 'debug' });
    const untrusted = 'node output \u001b[2J\u009b1m\u202e';
    log.warn({ err: new Error(untrusted), message: untrusted }, untrusted);
    const shown = String((await once(terminal, 'data'))[0]);
    expect(shown).not.toMatch(/[^\P{Cc}\n]|\p{Cf}/u);
    expect(shown).toContain('WARN: node output \\u{1b}[2J\\u{9b}1m\\u{202e}');
    expect(shown).toMatch(/^ +Error: node output .*\n +at /m);
  });

  it('appends to a file', () => {
    const logfile = join(folder(), 'slipway.log');
    for (const message of ['first', 'second']) {
      createLogger({ service: 'discovery', site: 'lab', level: 'info', logfile }).info(message);
    }
    const lines = readFileSync(logfile, 'utf8').trim().split('\n');
    expect(lines.map((line) => JSON.parse(line).msg)).toEqual(['first', 'second']);
  });

  it('throws if the log file cannot be opened', () => {
    const logfile = folder();
    expect(() => createLogger({ service: 'x', site: 'lab', level: 'info', logfile })).toThrow(/EISDIR/);
  });

  it('writes nothing below its level', () => {
    const logfile = join(folder(), 'slipway.log');
    createLogger({ service: 'discovery', site: 'lab', level: 'warn', logfile }).info('hello');
    expect(readFileSync(logfile, 'utf8')).toBe('');
  });

  it('keeps running and warns once on standard error if the disk is full', () => {
    const script = `
      import { createLogger } from '${new URL('./logger.ts', import.meta.url).href}';
      const log = createLogger({ service: 'x', site: 'lab', level: 'info', logfile: '/dev/full' });
      for (let line = 0; line < 40_000; line++) log.info('40,000 copies of this line do not fit in the log buffer');
      process.exit(7);
    `;
    const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
      encoding: 'utf8',
      timeout: 20_000,
    });
    expect(stderr).toMatch(/^the log cannot be written, lines may be lost: ENOSPC.*\n$/);
    expect(status).toBe(7);
  });

  it('loses no line when the process exits at once', () => {
    const script = `
      import { createLogger } from '${new URL('./logger.ts', import.meta.url).href}';
      const log = createLogger({ service: 'x', site: 'lab', level: 'info', logfile: 'stdout' });
      for (let n = 0; n < 1000; n++) log.info({ n }, 'x'.repeat(100));
      process.exit(0);`;
    const run = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
      encoding: 'utf8',
    });
    expect(run.stderr).toBe('');
    expect(run.stdout.trim().split('\n')).toHaveLength(1000);
  });
});

describe('a log line', () => {
  it('redacts secret keys at any depth and in any spelling', () => {
    const secrets = {
      token: 'hidden',
      SECRET: 'hidden',
      serverJwt: 'hidden',
      key_pem: 'hidden',
      'slipway-proof': 'hidden',
      configurationJson: 'hidden',
      configuration: { plugin: 'hidden' },
    };
    const [line] = lines((log) => log.info({ ...secrets, request: { list: [{ metadata: secrets }] } }, 'x'));
    expect(JSON.stringify(line)).not.toContain('hidden');
    expect(line).toMatchObject({
      token: '[redacted]',
      request: { list: [{ metadata: { SECRET: '[redacted]' } }] },
    });
  });

  it('redacts secret keys in child logger bindings', () => {
    const [line] = lines((log) =>
      log.child({ identity: 'n1', token: 'hidden', server_jwt: 'hidden' }).info('x'),
    );
    expect(line).toMatchObject({ identity: 'n1', token: '[redacted]', server_jwt: '[redacted]' });
  });

  it('does not reveal a Secret under another name', () => {
    const [line] = lines((log) => log.info({ value: new Secret('hidden') }, 'x'));
    expect(line?.value).toBe('[secret]');
  });

  it('keeps the type, message, stack, cause and fields of an error, without its secrets', () => {
    const error = Object.assign(new TypeError('broken', { cause: new Error('why') }), {
      code: 14,
      token: 'hidden',
    });
    const [asError, asField] = lines((log) => {
      log.error(error, 'failed');
      log.error({ err: error }, 'failed');
    });
    for (const line of [asError, asField]) {
      expect(line).toMatchObject({
        msg: 'failed',
        err: {
          type: 'TypeError',
          message: 'broken: why',
          stack: expect.stringContaining('logger.test.ts'),
          code: 14,
          token: '[redacted]',
        },
      });
    }
  });

  it('shows big integers exactly and buffers by their length', () => {
    const [line] = lines((log) =>
      log.info({ fence: 5n, large: 2n ** 63n, deep: { revision: 7n }, bytes: Buffer.alloc(9) }),
    );
    expect(line).toMatchObject({
      fence: 5,
      large: '9223372036854775808',
      deep: { revision: 7 },
      bytes: '[9 bytes]',
    });
  });

  it('treats dates, null and undefined as JSON does', () => {
    const [line] = lines((log) =>
      log.info({ at: new Date(0), none: null, gone: undefined, list: [1, 'a'] }, 'x'),
    );
    expect(line).toMatchObject({ at: '1970-01-01T00:00:00.000Z', none: null, list: [1, 'a'] });
    expect(line).not.toHaveProperty('gone');
  });

  it('handles circular references', () => {
    const loop: Record<string, unknown> = {};
    loop.self = loop;
    const [line] = lines((log) => log.info({ loop }, 'x'));
    expect(line?.msg).toBe('x');
  });
});
