// Reads the current entries of a journal without holding them in memory: one pass finds their lines, and another reads them.

import { type FileHandle, open } from 'node:fs/promises';
import { errorCode } from '../../../../../shared/errors.ts';
import { LineSplitter, readRange } from '../../../../../shared/files/chunks.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { ReportBytes } from '../transfer.ts';
import type { FileMark } from './high-water-mark.ts';
import { LineCounter, parseLine } from './journal-lines.ts';

/** Every pass sees the same lines, even if a running provisioner appends to the file or replaces it. */
export class JournalScan<Entry> extends LineCounter {
  readonly path: string;
  #file: FileHandle | undefined;
  #size = 0;
  /** By line number; 1 if the line is selected. */
  #selected = new Uint8Array();

  constructor(path: string, mark: FileMark) {
    super(mark);
    this.path = path;
  }

  /** Opens the file, and visits each complete line, with undefined for a damaged one. A missing file is empty. */
  async read(visit: (entry: Entry | undefined, line: number) => void, report: ReportBytes): Promise<void> {
    try {
      this.#file = await open(this.path);
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return;
      throw error;
    }
    this.#size = (await this.#file.stat()).size;
    for await (const lines of this.#readLines(report))
      for (const line of lines) if (this.count(line)) visit(parseLine(line) as Entry | undefined, this.lines);
    this.#selected = new Uint8Array(this.lines + 1);
  }

  /** Lines count from 1, so 0 selects nothing. */
  select(lines: Iterable<number>): void {
    for (const line of lines) this.#selected[line] = 1;
  }

  /** Yields the entries of the selected lines, in batches. */
  async *selected<Selected extends Entry>(report: ReportBytes): AsyncGenerator<Selected[]> {
    let number = 0;
    for await (const lines of this.#readLines(report)) {
      const entries = lines.filter((_, index) => this.#selected[number + index + 1] === 1).map(parseLine);
      if (entries.includes(undefined)) break;
      number += lines.length;
      yield entries as Selected[];
    }
    if (number < this.lines) throw new StartError(`${this.path} changed while it was read; try again`);
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }

  async *#readLines(report: ReportBytes): AsyncGenerator<Buffer[]> {
    if (this.#file === undefined) return;
    const splitter = new LineSplitter();
    let done = 0;
    for await (const chunk of readRange(this.#file, 0, this.#size)) {
      yield splitter.push(chunk);
      done += chunk.length;
      report(done, this.#size);
    }
  }
}
