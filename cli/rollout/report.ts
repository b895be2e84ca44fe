// Shows a rollout's progress and summary: a progress bar on a terminal, otherwise one line for each batch.

import {
  type Rollout,
  type RolloutBatch,
  type RolloutEntry,
  type RolloutNode,
  RolloutOperation,
  RolloutResult,
} from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { shortChange } from '../../shared/model/change-id.ts';
import { joinWords } from '../../shared/process/shell-words.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { count } from '../../shared/text.ts';
import { type ConnectionOptions, connectionWords } from '../connection/options.ts';
import { failedProfile } from '../presentation/describe/attention.ts';
import { undoCaution } from '../presentation/describe/changes.ts';
import { resultOf, totalsOf } from '../presentation/describe/rollouts.ts';
import { enumName } from '../presentation/text/enum-name.ts';
import { printableLines } from '../presentation/text/multiline.ts';
import { colourise } from '../presentation/text/style.ts';
import { formatClock } from '../presentation/text/time.ts';
import type { View } from '../presentation/text/view.ts';
import { wrap } from '../presentation/text/wrap.ts';

const barWidth = 24;
const clearLine = '\r\u001b[K';

type NodeResult = Omit<RolloutNode, 'result'> & { readonly result: string };

interface UndoAdvice {
  /** The command that goes back to a revision that has worked. */
  readonly undo: string | undefined;
  /** Why the provisioner has not undone the change itself. */
  readonly undoDeclined: string | undefined;
  /** A node on which that revision has failed. */
  readonly undoFailedOn?: string | undefined;
}

interface Advice extends UndoAdvice {
  /** Names the rollout in a command. */
  readonly id: string;
  /** Each continues with the untouched nodes. */
  readonly commands: readonly string[];
  readonly servesFailedProfile: boolean;
}

export class RolloutReport {
  /** By identity, because an absent node that returns gets another result. */
  readonly #results = new Map<string, NodeResult>();
  /** The latest state. */
  rollout: Rollout;
  /** True if this command has stopped the rollout. */
  isInterrupted = false;
  readonly #write: (text: string) => void;
  readonly #view: View;
  /** The batches up to this one began before the command, and get no line. */
  readonly #pastBatches: number;
  #batch = { number: 0, total: 0 };
  #failures = 0;
  #unchanged = 0;
  #shownWait = '';

  constructor(write: (text: string) => void, view: View, rollout: Rollout) {
    this.#write = write;
    this.#view = view;
    this.rollout = rollout;
    this.#pastBatches = rollout.batch;
  }

  get results(): NodeResult[] {
    return [...this.#results.values()];
  }

  add(rollout: Rollout, entries: readonly RolloutEntry[]): void {
    this.rollout = rollout;
    for (const { batch, node } of entries) {
      if (batch !== undefined) this.#batchStarted(batch);
      if (node !== undefined) this.#nodeFinished(node);
    }
  }

  /** Prints what the rollout waits for, unless that is the same as last time. */
  showWait(): void {
    const { waitingFor = '' } = this.rollout;
    if (waitingFor === '' || waitingFor === this.#shownWait) return;
    this.#shownWait = waitingFor;
    this.show([waitLine(waitingFor)]);
  }

  #batchStarted({ first, last, ...batch }: RolloutBatch): void {
    this.#batch = batch;
    // Nodes that have yet to check in are passed over, so the last one can sort before the first.
    const range = first === last ? first : `${first} ${first < last ? `to ${last}` : 'and others'}`;
    // Until a node is updated, each node has a batch of its own.
    const isIdle = this.#unchanged > 0 && this.#unchanged === this.#results.size;
    if (this.#view.columns !== undefined) this.show([]);
    else if (batch.number > this.#pastBatches && !isIdle)
      this.#write(`${this.#progress()}: ${printable(range)}\n`);
  }

  /** Prints a line for each node that did not succeed, but only counts the unchanged ones among several. */
  #nodeFinished(node: RolloutNode): void {
    const { identity, reason, message, output } = node;
    const result = enumName(RolloutResult, node.result);
    const wasAbsent = this.#results.has(identity);
    this.#results.set(identity, { identity, result, reason, message, output });
    if (result === 'FAILED') this.#failures += 1;
    if (result === 'SKIPPED' && reason === 'UNCHANGED' && this.rollout.nodes > 1) {
      this.#unchanged += 1;
      this.show([]);
      return;
    }
    const word = colourise(
      { text: resultOf(node), style: result === 'FAILED' ? 'bad' : 'quiet' },
      this.#view,
    );
    const detail = printable([reason, message].filter((text) => text !== '' && text !== 'ABSENT').join(': '));
    const lines = printableLines(output ?? '').map((line) => `  ${line}`);
    if (result !== 'SUCCEEDED')
      this.show([...wrap(`${printable(identity)} ${word}: ${detail}`, this.#view.columns), ...lines]);
    else this.show(wasAbsent ? [`${printable(identity)} has returned, and was updated`] : []);
  }

  end(stopped: string, { id, commands, undo, undoDeclined, servesFailedProfile }: Advice): void {
    const { nodes, failed, unfinished, undoFailedOn } = this.rollout;
    const advice = servesFailedProfile
      ? 'If only the failed nodes are at fault, continue with the untouched nodes:'
      : 'To continue with the untouched nodes, run:';
    const wrapped = (text: string) => wrap(text, this.#view.columns);
    const lines = [
      ...(stopped === '' ? [] : [`Stopped: ${printable(stopped)}`]),
      `${count(nodes, 'node')}: ${totalsOf(this.rollout)}`,
      ...(this.#unchanged > 0
        ? [`Skipped ${count(this.#unchanged, 'node')} that had nothing to change.`]
        : []),
      ...(servesFailedProfile ? wrapped(`${failedProfile.title} ${failedProfile.text}`) : []),
      ...this.#notes(id),
      ...(failed + unfinished > 0 ? ['To see the state of a node, run: slipway why ID'] : []),
      ...undoLines({ undo, undoDeclined, undoFailedOn }, this.#view),
      ...commands.flatMap((command, index) => [
        index === 0 ? advice : 'Or resume this rollout:',
        `  ${command}`,
      ]),
    ];
    this.#write(`${this.#view.columns === undefined ? '' : `${this.#bar()}\n`}${lines.join('\n')}\n`);
  }

  #notes(id: string): string[] {
    const { operation, absent, catchUpUntil, endedAt, waitingFor } = this.rollout;
    if (endedAt === undefined) return waitingFor === undefined ? [] : [waitLine(waitingFor)];
    if (operation !== RolloutOperation.UPDATE || !absent) return [];
    if (catchUpUntil === undefined)
      return ['No update is scheduled for the absent nodes. Update them when they are back.'];
    return [
      `An absent node that returns by ${formatClock(catchUpUntil, this.#view)} receives this update, if a plan shows the same content.`,
      `To cancel that, run: slipway rollout stop ${id}`,
    ];
  }

  /** Prints lines above the progress bar. */
  show(lines: readonly string[]): void {
    const text = lines.map((line) => `${line}\n`).join('');
    if (this.#view.columns !== undefined) this.#write(`${clearLine}${text}${this.#bar()}`);
    else if (text !== '') this.#write(text);
  }

  /** A line that wraps could not be overwritten, so it is cut to the terminal's width. */
  #bar(): string {
    return clearLine + this.#progress().slice(0, (this.#view.columns ?? 80) - 1);
  }

  #progress(): string {
    const finished = this.#results.size;
    const { nodes } = this.rollout;
    const filled = Math.floor((barWidth * finished) / Math.max(nodes, 1));
    const failures = this.#failures > 0 ? `, ${this.#failures} failed` : '';
    const bar = `[${'#'.repeat(filled)}${'-'.repeat(barWidth - filled)}]`;
    const { number, total } = this.#batch;
    return `${bar} ${finished}/${nodes}${failures}${total > 0 ? `, batch ${number} of ${total}` : ''}`;
  }
}

/** Returns the lines that say why a failed change was not undone, and how to undo it. */
export function undoLines({ undo, undoDeclined, undoFailedOn }: UndoAdvice, { columns }: View): string[] {
  return [
    ...(undoDeclined ? wrap(`The change was not undone: ${printable(undoDeclined)}`, columns) : []),
    ...(undo ? ['To undo the change, run:', `  ${undo}`] : []),
    ...(undo && undoFailedOn ? wrap(undoCaution(undoFailedOn), columns) : []),
  ];
}

function waitLine(waitingFor: string): string {
  return `The rollout waits for ${printable(waitingFor)}.`;
}

/** Returns the command line with `--from` set to the given identity, quoted for a POSIX shell. */
export function commandFrom(args: readonly string[], identity: string): string {
  const kept = args.filter(
    (arg, index) => arg !== '--from' && args[index - 1] !== '--from' && !arg.startsWith('--from='),
  );
  const end = kept.includes('--') ? kept.indexOf('--') : kept.length;
  return commandLine(kept.toSpliced(end, 0, '--from', identity));
}

/** Returns the command that undoes a failed update, if there is one. */
export function undoCommand(
  { undoChange }: Pick<Rollout, 'undoChange'>,
  connection: ConnectionOptions,
): string | undefined {
  if (!undoChange) return undefined;
  return commandLine(['apply', '--undo', shortChange(undoChange), ...connectionWords(connection)]);
}

function commandLine(args: readonly string[]): string {
  return printable(joinWords(['slipway', ...args]));
}
