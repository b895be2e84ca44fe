// Runs the `openssl` command, to verify keys and certificates independently of this project's code.

import { spawnSync } from 'node:child_process';
import type { TestContext } from 'vitest';

export interface OpensslResult {
  readonly ok: boolean;
  /** Standard output. */
  readonly out: string;
  /** Standard output, then standard error. */
  readonly text: string;
}

export function openssl(args: readonly string[], input: string | Buffer = ''): OpensslResult {
  const { status, stdout, stderr } = spawnSync('openssl', args, { input, encoding: 'utf8' });
  return { ok: status === 0, out: stdout, text: stdout + stderr };
}

/** Skips the test unless OpenSSL 3.0 or newer, which can verify ed25519 signatures, is installed. */
export function needsOpenssl({ skip }: TestContext): void {
  skip(!canVerifyEd25519, 'openssl 3.0 or newer is missing');
}

const canVerifyEd25519 = /^OpenSSL ([3-9]|\d{2})\./.test(versionOf('openssl', ['version']));

/** Skips the test unless the program is installed. */
export function needsProgram({ skip }: TestContext, program: string): void {
  skip(versionOf(program, ['--version']) === '', `${program} is missing`);
}

function versionOf(program: string, args: readonly string[]): string {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8' });
  return status === 0 ? stdout : '';
}
