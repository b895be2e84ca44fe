import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { StartError } from '../../../shared/process/start-error.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { SiteKeys } from '../../../test/support/site-keys.ts';
import { TokenFile } from './token-file.ts';

const site = new SiteKeys();
const now = 1_900_000_000;
const caSha256 = 'ab'.repeat(32);

let path: string;
let warnings: string[];

beforeEach(() => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-token-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  path = join(folder, 'token.jwt');
  warnings = [];
});

function open(text: string, secret?: string): TokenFile {
  writeFileSync(path, text);
  const own = secret === undefined ? undefined : new Secret(secret);
  return TokenFile.open(path, own, (message) => warnings.push(message));
}

function problemOf(text: string, secret?: string): string {
  try {
    open(text, secret);
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    expect(error.message).toContain(path);
    return error.message;
  }
  return expect.fail('the file was accepted');
}

test('reads the secret, the CA hash and the default mode from the token', async () => {
  const token = await site.token(now, { provisioningByDefault: true, caSha256, expiresAt: now + 60 });
  const file = open(`\n${token}\n`);
  const read = file.current();
  expect(read).toMatchObject({ provisioningByDefault: true, caSha256, expiresAt: now + 60 });
  expect(read.text.reveal()).toBe(token);
  expect(read.secret?.reveal()).toBe('s3cret');
  expect(open(token, 's3cret').current().secret?.reveal()).toBe('s3cret');
});

describe('the error names the file and the problem', () => {
  test('if the file is missing or empty', () => {
    expect(() => TokenFile.open(join(path, 'x'), undefined, () => {})).toThrow(
      /--jwt-file .* cannot be read/,
    );
    expect(problemOf(' \n')).toContain('is empty');
  });

  test('if the file does not contain a provisioning token', async () => {
    expect(problemOf('s3cret')).toContain('does not contain a provisioning token');
    const [header, , signature] = (await site.token(now)).split('.');
    const claims = Buffer.from('{"purpose":"choria_server","cht":"hunter2"}').toString('base64url');
    const problem = problemOf([header, claims, signature].join('.'));
    expect(problem).toContain('choria_server');
    expect(problem).not.toContain('hunter2');
  });

  test("if the token's secret differs from --secret-file", async () => {
    const problem = problemOf(await site.token(now), 'hunter2');
    expect(problem).toContain('omit --secret-file');
    expect(problem).not.toMatch(/hunter2|s3cret/);
  });
});

describe('a file that changes', () => {
  test('is reloaded', async () => {
    const file = open(await site.token(now));
    writeFileSync(path, await site.token(now + 1, { secret: new Secret('next') }));
    expect(file.current().secret?.reveal()).toBe('next');
  });

  test('to invalid content causes one warning, and the previous token is kept', async () => {
    const file = open(await site.token(now));
    writeFileSync(path, 'junk');
    expect(file.current().secret?.reveal()).toBe('s3cret');
    file.current();
    expect(warnings).toEqual([expect.stringContaining('keeping the previous token')]);
    writeFileSync(path, await site.token(now + 1));
    file.current();
    rmSync(path);
    file.current();
    expect(warnings).toHaveLength(2);
  });
});
