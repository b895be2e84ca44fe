// Shows a rollout's progress and summary: a progress bar on a terminal, otherwise one line for each batch.

import { printable } from '../../shared/telemetry/printable.js';
import { quoteWord } from '../launch/quote.js';
import { count } from '../text/count.js';
import { colourise } from '../text/style.js';
import type { View } from '../text/view.js';
import type { NodeResult } from './operations.js';
import type { RolloutEnd } from './rollout.js';

const barWidth = 24;
const clearLine = '\r\u001b[K';

export class RolloutReport {
  readonly results: (NodeResult & { readonly identity: string })[] = [];
  readonly counts = { SUCCEEDED: 0, FAILED: 0, SKIPPED: 0, UNFINISHED: 0 };
  readonly #write: (text: string) => void;
  readonly #view: View;
  readonly #nodes: number;
  readonly #batches: number;
  #batch = 0;

  constructor(write: (text: string) => void, view: View, nodes: number, batchSize: number) {
    this.#write = write;
    this.#view = view;
    this.#nodes = nodes;
    this.#batches = Math.ceil(nodes / batchSize);
  }

  batchStarted(identities: readonly string[]): void {
    this.#batch += 1;
    const range = identities.length === 1 ? identities[0] : `${identities[0]} to ${identities.at(-1)}`;
    if (this.#view.columns === undefined) this.#write(`${this.#progress()}: ${printable(range ?? '')}\n`);
    else this.#draw([]);
  }

  /** Prints a line for each node that did not succeed. */
  nodeFinished(identity: string, result: NodeResult): void {
    this.results.push({ identity, ...result });
    this.counts[result.result] += 1;
    const word = colourise(
      { text: result.result.toLowerCase(), style: result.result === 'FAILED' ? 'bad' : 'quiet' },
      this.#view,
    );
    const detail = printable([result.reason, result.message].filter((text) => text !== '').join(': '));
    this.#draw(result.result === 'SUCCEEDED' ? [] : [`${printable(identity)} ${word}: ${detail}`]);
  }

  /** @param done the operation's past participle, such as `restarted` */
  end(done: string, { remaining, stopped }: RolloutEnd, continueCommand: string | undefined): void {
    const { SUCCEEDED, FAILED, SKIPPED, UNFINISHED } = this.counts;
    const others = { failed: FAILED, skipped: SKIPPED, unfinished: UNFINISHED, untouched: remaining.length };
    const parts = Object.entries(others).flatMap(([word, nodes]) => (nodes > 0 ? [`${nodes} ${word}`] : []));
    const lines = [
      ...(stopped === undefined ? [] : [`Stopped: ${printable(stopped.message)}`]),
      `${count(this.#nodes, 'node')}: ${[`${SUCCEEDED} ${done}`, ...parts].join(', ')}`,
      ...(FAILED + UNFINISHED > 0 ? ['To see the state of a node, run: slipway why ID'] : []),
      ...(continueCommand === undefined
        ? []
        : ['To continue with the untouched nodes, run:', `  ${continueCommand}`]),
    ];
    this.#write(`${this.#view.columns === undefined ? '' : `${this.#bar()}\n`}${lines.join('\n')}\n`);
  }

  #draw(lines: readonly string[]): void {
    const text = lines.map((line) => `${line}\n`).join('');
    if (this.#view.columns !== undefined) this.#write(`${clearLine}${text}${this.#bar()}`);
    else if (text !== '') this.#write(text);
  }

  /** A line that wraps could not be overwritten, so it is cut to the terminal's width. */
  #bar(): string {
    return clearLine + this.#progress().slice(0, (this.#view.columns ?? 80) - 1);
  }

  #progress(): string {
    const finished = this.results.length;
    const filled = Math.floor((barWidth * finished) / this.#nodes);
    const failures = this.counts.FAILED > 0 ? `, ${this.counts.FAILED} failed` : '';
    const bar = `[${'#'.repeat(filled)}${'-'.repeat(barWidth - filled)}]`;
    return `${bar} ${finished}/${this.#nodes}${failures}, batch ${this.#batch} of ${this.#batches}`;
  }
}

/** Returns the command line with `--from` set to the given identity, quoted for a POSIX shell. */
export function commandFrom(args: readonly string[], identity: string): string {
  const kept = args.filter(
    (arg, index) => arg !== '--from' && args[index - 1] !== '--from' && !arg.startsWith('--from='),
  );
  const end = kept.includes('--') ? kept.indexOf('--') : kept.length;
  const words = ['slipway', ...kept.toSpliced(end, 0, '--from', identity)];
  return printable(words.map((word) => (/^[\w.,:=/@+-]+$/.test(word) ? word : quoteWord(word))).join(' '));
}
