// Puts the text diffs of nodes into the groups of a plan. The plan decides which paths change, and a diff only adds their text.

import type { NodePlan } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { examples } from '../describe/attention.ts';
import { contentText, type DiffGroup, type DiffReport } from '../diff/report.ts';
import type { GroupDiff } from './lines.ts';

const maxDiffsPerGroup = 10;

/** Shows each diff once, in the first group that has it. */
export class PlanDiffs {
  readonly #byNode = new Map<string, DiffGroup>();
  readonly #shown = new Set<DiffGroup>();
  readonly #isFull: boolean;

  constructor(report: DiffReport | undefined, isFull: boolean) {
    for (const diff of report?.groups ?? []) for (const name of diff.nodes) this.#byNode.set(name, diff);
    this.#isFull = isFull;
  }

  get hasShownAny(): boolean {
    return this.#shown.size > 0;
  }

  of(group: readonly NodePlan[]): GroupDiff {
    const byDiff = Map.groupBy(group, ({ identity }) => this.#byNode.get(identity));
    const lines: string[] = [];
    const shown: DiffGroup[] = [];
    let covered = 0;
    let hidden = 0;
    for (const [diff, nodes] of byDiff) {
      if (diff === undefined || this.#shown.has(diff)) continue;
      const text = textOf(diff, nodes);
      if (text === '') continue;
      if (shown.length === maxDiffsPerGroup && !this.#isFull) {
        hidden += nodes.length;
        continue;
      }
      const names = nodes.map(({ identity }) => identity);
      if (nodes.length < group.length) lines.push(`On ${examples(names, names.length)}:`);
      lines.push(text);
      shown.push(diff);
      covered += nodes.length;
      this.#shown.add(diff);
    }
    if (hidden > 0)
      lines.push(`The diffs of ${count(hidden, 'more node')} are not shown; --full shows them.`);
    const shows = (change: string, path: string) =>
      covered === group.length && shown.every((diff) => hasFile(diff, change, path));
    return { lines, shows };
  }
}

/** A missing secret ends the provisioner's rendering, and can hide a failure that only the diff finds. */
function textOf(diff: DiffGroup, [first]: readonly NodePlan[]): string {
  const isHiddenFailure = diff.new.result === 'FAILED' && first?.reason !== 'PROFILE_FAILED';
  if (isHiddenFailure) return `  The profile fails: ${printable(diff.new.message)}`;
  return contentText(diff).replace(/\n$/, '');
}

/** The plan still lists a dropped file, because the agent can remove it, restore its original or leave it. */
function hasFile({ old, files }: DiffGroup, change: string, path: string): boolean {
  if (old.result !== 'CONFIGURED' || change === 'removed') return false;
  return files.some((file) => printable(file.path) === path && file.change.toLowerCase() === change);
}
