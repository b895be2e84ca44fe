// Minimal pool of persistent helpers, without the provisioner's supervision: writes one line and reads one line.

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { commandOf, type HelperKind } from '../../fleet/helper.ts';

interface Coprocess {
  readonly child: ChildProcessByStdio<Writable, Readable, null>;
  onReply: (line: string) => void;
}

export class BareCoprocesses {
  readonly #free: Coprocess[];
  readonly #semaphore: Semaphore;

  constructor(kind: HelperKind, count: number) {
    const [program, ...args] = commandOf(kind);
    this.#semaphore = new Semaphore(count);
    this.#free = Array.from({ length: count }, () => {
      const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
      const coprocess: Coprocess = { child, onReply: () => {} };
      createInterface({ input: child.stdout }).on('line', (line) => coprocess.onReply(line));
      return coprocess;
    });
  }

  /** Sends a newline-terminated request to an idle helper and returns its reply. */
  run(input: string): Promise<string> {
    return this.#semaphore.use(async () => {
      const coprocess = this.#free.pop();
      if (coprocess === undefined) throw new Error('no idle helper process despite a free semaphore permit');
      const answer = new Promise<string>((resolve) => (coprocess.onReply = resolve));
      coprocess.child.stdin.write(input);
      const line = await answer;
      this.#free.push(coprocess);
      return line;
    });
  }
}
