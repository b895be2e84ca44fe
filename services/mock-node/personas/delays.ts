// The delays of the slow persona: 0.2 to 3 s per call, and 0.2 to 1.5 s for Identify, which has a shorter
// deadline. One delay always applies, and each of the others is added with probability 0.5, so all sums are
// equally likely.

import { type Fault, type RpcWord, rpcWords } from '../faults/fault.ts';

const baseDelayMs = 200;
const extraDelaysMs = [400, 800, 1_600];
const extraIdentifyDelaysMs = [200, 350, 750];

/** The faults of a slow node. */
export const delays: readonly Fault[] = rpcWords.flatMap((rpc) => [
  delay(rpc, baseDelayMs, 1),
  ...(rpc === 'identify' ? extraIdentifyDelaysMs : extraDelaysMs).map((ms) => delay(rpc, ms, 0.5)),
]);

function delay(rpc: RpcWord, delayMs: number, probability: number): Fault {
  return {
    identity: '*',
    rpc,
    effect: { kind: 'delay', delayMs },
    probability,
    times: Number.POSITIVE_INFINITY,
  };
}
