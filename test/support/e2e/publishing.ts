// An admin of a KeySite who has only an access file and a checkout of the profiles.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { type SlipwayOptions, type SlipwayResult, slipway } from '../fakes/fake-terminal.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import type { KeySite } from './node-keys/site.ts';

export class Admin {
  readonly checkout = temporaryDirectory();
  /** Selects only the imported context. */
  readonly env = { XDG_CONFIG_HOME: temporaryDirectory(), PATH: process.env.PATH ?? '' };

  /** @param flags of `slipway operator add`, which choose the role */
  static async add(
    site: KeySite,
    name: string,
    ports = [site.ports.api],
    flags = ['--admin'],
  ): Promise<Admin> {
    const admin = new Admin();
    const file = join(admin.env.XDG_CONFIG_HOME, 'access.json');
    const addresses = ports.map((port) => `127.0.0.1:${port}`).join();
    const add = ['operator', 'add', name, ...flags, '--site', site.directory, '--provisioner', addresses];
    expect(await slipway([...add, '--output', file])).toMatchObject({ code: 0 });
    await admin.run('context', 'import', file);
    return admin;
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.checkout, name)), { recursive: true });
      writeFileSync(join(this.checkout, name), content);
    }
  }

  cli(args: readonly string[], options: SlipwayOptions = {}): Promise<SlipwayResult> {
    return slipway(args, { ...options, env: this.env });
  }

  /** Runs a command that must succeed, and returns its standard output. */
  async run(...args: readonly string[]): Promise<string> {
    const result = await this.cli(args);
    expect(result, args.join(' ')).toMatchObject({ code: 0 });
    return result.out;
  }

  /** Runs `slipway apply --yes --json` on the checkout. `text` is what a person would read. */
  async apply(...flags: readonly string[]) {
    const path = flags.includes('--revision') || flags.includes('--undo') ? [] : [this.checkout];
    const { code, out, err } = await this.cli(['apply', ...path, '--yes', '--json', ...flags]);
    return { code, text: err, ...(out === '' ? {} : JSON.parse(out)) };
  }

  /** The IDs, newest first. */
  async history(): Promise<string[]> {
    const { revisions = [] } = JSON.parse(await this.run('profiles', 'history', '--json'));
    return revisions.map(({ id }: { id: string }) => id);
  }
}
