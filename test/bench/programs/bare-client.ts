// Usage: bare-client.ts PLAN. Makes the calls of a run with grpc-js alone on each node that reports to the bare
// registry. Prints READY with the PIDs of its child processes, and finally the result as JSON.

import { useGroups } from '../../../shared/tls/groups.ts';
import type { HelperKind } from '../fleet/helper.ts';
import { bareCalls, type CallsPlan, type ReportedNode } from '../sides/bare/calls.ts';
import { BareHelper } from '../sides/bare/helper.ts';
import { Registry } from '../sides/bare/registry.ts';
import type { RegistryPlan } from './bare-registry.ts';

export interface ClientPlan {
  readonly nodes: number;
  readonly workers: number;
  /** TLS key exchange groups, as in the provisioner's `tls.groups`. */
  readonly groups: readonly string[];
  readonly registry: RegistryPlan;
  readonly calls: CallsPlan;
  /** The helper to run once per node, if any. */
  readonly helper: HelperKind | undefined;
}

/** Times are Unix times in milliseconds. */
export interface ClientResult {
  readonly firstDial: number;
  /** When the last node accepted Restart. */
  readonly lastRestart: number;
  /** When the last node reported PROVISIONED. */
  readonly lastInService: number;
  /** Time from STARTUP to PROVISIONED for each node. */
  readonly latenciesMs: readonly number[];
}

if (process.argv.length > 2) await start(JSON.parse(process.argv[2] ?? ''));

async function start(plan: ClientPlan): Promise<void> {
  process.stdin.resume().on('end', () => process.exit());
  useGroups(plan.groups);
  const registry = new Registry(plan.registry);
  await registry.ready;
  const helper = plan.helper === undefined ? undefined : new BareHelper(plan.helper);
  await helper?.ready;
  const perform = bareCalls(plan.calls, async (input) => void (await helper?.run(input)));
  process.stdout.write(`READY ${registry.pid} ${helper?.pid ?? ''}\n`);

  let firstDial = 0;
  const worker = async () => {
    for (;;) {
      const node: ReportedNode | undefined = await registry.next();
      if (node === undefined) return;
      firstDial ||= Date.now();
      await perform(node);
      if (++finished === plan.nodes) registry.end();
    }
  };
  let finished = 0;
  await Promise.all(Array.from({ length: plan.workers }, worker));
  const lastRestart = Date.now();
  const { lastInService, latenciesMs } = await registry.inService(plan.nodes);
  const done: ClientResult = { firstDial, lastRestart, lastInService, latenciesMs };
  process.stdout.write(`${JSON.stringify(done)}\n`);
}
