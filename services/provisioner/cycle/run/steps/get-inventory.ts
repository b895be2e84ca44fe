// GET_INVENTORY step: fetches the node's facts for the helper, unless a cached inventory is fresh and complete.

import { missingFactsIn } from '../../../../../shared/model/missing-facts.ts';
import { inventoryTtlIntervals } from '../../../model/inventory.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { cacheFetched, type RunContext, type StepResult } from '../run-context.ts';

export async function getInventory(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const cached = run.fetched?.inventory;
  const ttlMs = inventoryTtlIntervals * run.intervalMs();
  const isFresh = cached !== undefined && run.clock.monotonic() - cached.fetchedAt < ttlMs;
  if (isFresh && missingFactsIn(cached.value.factsJson).length === 0) {
    run.inventory = cached.value;
    return { kind: 'SKIPPED' };
  }
  const result = await callNode(run, {
    step: 'GET_INVENTORY',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.getInventory(caller, limits)),
  });
  if (result.kind !== 'REPLY') return result;
  run.inventory = result.value;
  cacheFetched(run, { inventory: { value: result.value, fetchedAt: run.clock.monotonic() } });
  return { kind: 'COMPLETED', tries: result.tries };
}
