// Moves the date of other Node.js processes, so that a test need not wait for a certificate to age. Unlike libfaketime,
// it works in any container. Timers and OpenSSL keep the real time.

import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const preload = `
const { readFileSync } = require('node:fs');
const RealDate = Date;
const now = () => RealDate.now() + Number(readFileSync(__dirname + '/clock-offset', 'utf8'));
globalThis.Date = new Proxy(RealDate, {
  construct: (target, args, subclass) => Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
  get: (target, key) => (key === 'now' ? now : target[key]),
});
`;

export class MovableClock {
  /** The variables that make a process follow this clock. */
  readonly env: { readonly NODE_OPTIONS: string };
  readonly #offsetFile: string;
  #offsetMs = 0;

  /** @param directory an existing directory, which the processes must see at the same path */
  constructor(directory: string) {
    const script = join(directory, 'clock.cjs');
    writeFileSync(script, preload);
    this.env = { NODE_OPTIONS: `--require ${JSON.stringify(script)}` };
    this.#offsetFile = join(directory, 'clock-offset');
    this.advance(0);
  }

  advance(ms: number): void {
    this.#offsetMs += ms;
    writeFileSync(`${this.#offsetFile}.new`, String(this.#offsetMs));
    renameSync(`${this.#offsetFile}.new`, this.#offsetFile);
  }
}
