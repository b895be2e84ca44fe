// The simulated helper process: parses the real input, prints the test's reply and applies injected faults.

import { Bytes } from '../../../services/provisioner/content/helper/spawner/bytes.ts';
import type { ProgramRunner } from '../../../services/provisioner/content/helper/spawner/client.ts';
import type { ProgramResult } from '../../../services/provisioner/content/helper/spawner/connection.ts';
import type { ProgramEnd } from '../../../services/provisioner/content/helper/spawner/protocol.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { Faults } from './faults.ts';
import type { ProcessInstance, RealWork } from './process-instance.ts';
import type { Decide, HelperInput } from './site.ts';

export interface SimulatedHelperOptions {
  readonly clock: Clock;
  readonly proc: ProcessInstance;
  readonly work: RealWork;
  readonly faults: Faults;
  readonly timeoutMs: number;
  readonly decide: Decide;
}

const durationMs = 200;

const exited: ProgramEnd = { kind: 'EXITED', code: 0, signal: null };

/**
 * Returns the helper runner. On LOSE_REQUEST the helper exits with code 1, on LOSE_REPLY it prints nothing,
 * on DUPLICATE it prints its reply twice, and on HANG it times out.
 */
export function simulatedHelper(options: SimulatedHelperOptions): ProgramRunner {
  const { proc } = options;
  return {
    run: (input, signal) => proc.during(() => runUnlessKilled(options, input, signal)),
    close: async () => {},
  };
}

function runUnlessKilled(
  options: SimulatedHelperOptions,
  input: Buffer,
  signal: AbortSignal,
): Promise<ProgramResult> {
  return new Promise((resolve, reject) => {
    const onAbort = () => resolve(result({ kind: 'KILLED' }));
    signal.addEventListener('abort', onAbort, { once: true });
    run(options, input)
      .then(resolve, reject)
      .finally(() => signal.removeEventListener('abort', onAbort));
  });
}

async function run(
  { clock, work, faults, timeoutMs, decide }: SimulatedHelperOptions,
  input: Buffer,
): Promise<ProgramResult> {
  const request = JSON.parse(input.toString()) as HelperInput;
  const call = faults.take(request.identity, 'Helper');
  await call.runActions('ARRIVES');
  if (call.has('HANG')) {
    await sleep(clock, timeoutMs);
    return result({ kind: 'TIMED_OUT' });
  }
  if (call.has('LOSE_REQUEST')) return result({ kind: 'EXITED', code: 1, signal: null });
  await sleep(clock, durationMs + call.delayMs);
  const reply = JSON.stringify(await work.track(Promise.resolve(decide(request))));
  await call.runActions('DONE');
  await call.runActions('ANSWERED');
  if (call.has('LOSE_REPLY')) return result(exited);
  return result(exited, call.has('DUPLICATE') ? `${reply}\n${reply}\n` : reply);
}

function result(end: ProgramEnd, printed = ''): ProgramResult {
  const stdout = new Bytes();
  stdout.push(Buffer.from(printed));
  return { end, stdout, stderr: '', stderrBytes: 0 };
}
