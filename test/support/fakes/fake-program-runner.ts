// A ProgramRunner that starts no processes. The test decides how each program ends.

import { Bytes } from '../../../services/provisioner/content/helper/spawner/bytes.ts';
import type { ProgramRunner } from '../../../services/provisioner/content/helper/spawner/client.ts';
import {
  type ProgramResult,
  SpawnerLostError,
} from '../../../services/provisioner/content/helper/spawner/connection.ts';
import type { ProgramEnd } from '../../../services/provisioner/content/helper/spawner/protocol.ts';

export interface FakeProgram {
  readonly input: string;
  readonly signal: AbortSignal;
  end(programEnd: ProgramEnd, stdout?: string, stderr?: string): void;
  /** For a persistent program, whether it may be reused. Undefined until the caller releases it. */
  readonly fits: boolean | undefined;
  /** Simulates the spawner exiting while the program runs. */
  lose(): void;
}

export class FakeProgramRunner implements ProgramRunner {
  /** Every program that was started, in order. */
  readonly started: FakeProgram[] = [];
  closed = false;

  run(input: Buffer, signal: AbortSignal): Promise<ProgramResult> {
    return new Promise((resolve, reject) => {
      const release = (fits: boolean) => {
        program.fits = fits;
      };
      const end = (programEnd: ProgramEnd, stdout = '', stderr = '') => {
        const bytes = new Bytes();
        bytes.push(Buffer.from(stdout));
        signal.removeEventListener('abort', onAbort);
        resolve({ end: programEnd, stdout: bytes, stderr, stderrBytes: stderr.length, release });
      };
      const onAbort = () => end({ kind: 'KILLED' });
      signal.addEventListener('abort', onAbort);
      const lose = () => {
        signal.removeEventListener('abort', onAbort);
        reject(new SpawnerLostError('the spawner ended (SIGKILL)'));
      };
      const program = {
        input: input.toString(),
        signal,
        fits: undefined as boolean | undefined,
        end,
        lose,
      };
      this.started.push(program);
    });
  }

  async close(): Promise<void> {
    this.closed = true;
  }
}
