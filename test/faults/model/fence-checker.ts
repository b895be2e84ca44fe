// Checks fencing on one machine: a run must not change it once a run with a higher fence holds the lock.
// Every committed state is checked in order.

import type { Agent } from '../../../shared/agent/core/agent.ts';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { decodeManifest } from '../../../shared/agent/state/manifest.ts';
import type { NodeState, RecordedStage, RunRecord } from '../../../shared/agent/state/node-state.ts';
import type { SimulatedNode } from '../simulation/node.ts';

/** The stages that an accepted call causes directly. The node enters the others by itself. */
const callStages: ReadonlySet<RecordedStage> = new Set([
  'KEYED',
  'CONFIGURED',
  'RESTARTING',
  'UPGRADING',
  'STOPPING',
]);

export class FenceChecker {
  readonly problems: string[] = [];
  readonly #node: SimulatedNode;
  /** The last state written. States are compared only within a boot, because a crash can lose writes. */
  #last: { readonly agent: Agent; readonly manifest: Buffer; readonly state: NodeState } | undefined;

  constructor(node: SimulatedNode) {
    this.#node = node;
    node.files.beforeWrite = () => this.check();
  }

  /** Compares the current manifest with the previous one. */
  async check(): Promise<void> {
    const agent = this.#node.boot?.agent;
    if (agent === undefined) return;
    const manifest = await this.#node.files.read(manifestPath(this.#node.directory)).catch(() => undefined);
    // The fake disk returns the same buffer until the file is rewritten.
    if (manifest === undefined || manifest === this.#last?.manifest) return;
    const state = decodeManifest(manifest.toString());
    if (this.#last?.agent === agent) this.#compare(this.#last.state, state);
    this.#last = { agent, manifest, state };
  }

  #compare(before: NodeState, after: NodeState): void {
    for (const record of after.runs) {
      if (!callStages.has(record.stage) || isSame(before.runs, record)) continue;
      const problem = findProblem(before, after, record);
      if (problem !== undefined) this.problems.push(`${this.#node.identity} at ${record.runId}: ${problem}`);
    }
  }
}

function isSame(
  records: readonly RunRecord[],
  { runId, stage, configurationDigest, updatedAt }: RunRecord,
): boolean {
  return records.some(
    (it) =>
      it.runId === runId &&
      it.stage === stage &&
      it.configurationDigest === configurationDigest &&
      it.updatedAt === updatedAt,
  );
}

/** KEYED may coincide with a change of lock holder, because the agent stores a key after its last lock check. */
function findProblem(before: NodeState, after: NodeState, { runId, stage }: RunRecord): string | undefined {
  if (after.lockHolder === undefined) return `${stage} without a lock holder`;
  if (
    after.lockHolder.runId !== runId &&
    (stage !== 'KEYED' || before.lockHolder?.runId === after.lockHolder.runId)
  ) {
    return `${stage} while ${after.lockHolder.runId} holds the lock`;
  }
  if (before.lockHolder === undefined || before.lockHolder.site !== after.lockHolder.site) return undefined;
  if (before.lockHolder.runId === after.lockHolder.runId) return undefined;
  return after.lockHolder.fence > before.lockHolder.fence
    ? undefined
    : `${stage} with fence ${after.lockHolder.fence}, after ${before.lockHolder.fence} of ${before.lockHolder.runId}`;
}
