// Loads --fault-file and polls it for changes.

import type { Clock } from '../../../shared/async/clock.ts';
import { messageOf } from '../../../shared/errors.ts';
import { FilePoller, type PollTrigger } from '../../../shared/files/file-poller.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import type { Fault } from './fault.ts';
import { readFaultText } from './fault-text.ts';
import { parseFaults } from './parse.ts';

export interface FaultFileOptions {
  readonly path: string;
  readonly clock: Clock;
  /** Called with the new faults when the file has changed. */
  readonly onChange: (faults: readonly Fault[]) => void;
  /** Called once for each invalid version of the file. The previous faults stay active. */
  readonly warn: (message: string) => void;
  /** Default: reads the file. */
  readonly read?: (path: string) => Promise<string>;
}

/** A change is applied after two polls return the same content, so that a partly written file is ignored. */
const pollIntervalMs = 250;

/** Limits the error output. More problems than this suggest that the path is wrong. */
const maxProblems = 10;

export class FaultFile extends FilePoller {
  readonly #options: FaultFileOptions;
  readonly #read: (path: string) => Promise<string>;
  #faults: readonly Fault[] = [];
  /** The result of the last poll, and the last result that was applied or warned about. */
  #lastPolled: Snapshot;
  #lastHandled: Snapshot;

  private constructor(options: FaultFileOptions) {
    super(options.clock, pollIntervalMs);
    this.#options = options;
    this.#read = options.read ?? readFaultText;
    this.#lastPolled = this.#lastHandled = { text: undefined, problem: '' };
  }

  /** @throws StartError if the file is unreadable or has invalid lines */
  static async open(options: FaultFileOptions): Promise<FaultFile> {
    const file = new FaultFile(options);
    const snapshot = await file.#readSnapshot();
    const parsed = parse(snapshot);
    if (parsed.problems.length > 0) {
      throw new StartError(`--fault-file ${options.path} ${parsed.problems.join('; ')}`);
    }
    file.#faults = parsed.faults;
    file.#lastPolled = file.#lastHandled = snapshot;
    file.watch();
    return file;
  }

  /** The faults from the last valid version of the file. */
  get faults(): readonly Fault[] {
    return this.#faults;
  }

  /** A refresh applies the file immediately, without waiting for a second poll. */
  protected async poll(trigger: PollTrigger): Promise<void> {
    const snapshot = await this.#readSnapshot();
    if (trigger === 'REFRESH' || isSame(snapshot, this.#lastPolled)) this.#apply(snapshot);
    if (trigger === 'TIMER') this.#lastPolled = snapshot;
  }

  #apply(snapshot: Snapshot): void {
    if (this.isClosed || isSame(snapshot, this.#lastHandled)) return;
    this.#lastHandled = snapshot;
    const { faults, problems } = parse(snapshot);
    if (problems.length > 0) {
      const { path, warn } = this.#options;
      warn(`--fault-file ${path} ${problems.join('; ')}; keeping the previous faults`);
      return;
    }
    this.#faults = faults;
    this.#options.onChange(faults);
  }

  async #readSnapshot(): Promise<Snapshot> {
    try {
      return { text: await this.#read(this.#options.path), problem: '' };
    } catch (error) {
      return { text: undefined, problem: messageOf(error) };
    }
  }
}

interface Snapshot {
  /** Undefined if the file cannot be read. */
  readonly text: string | undefined;
  readonly problem: string;
}

function isSame(one: Snapshot, other: Snapshot): boolean {
  return one.text === other.text && one.problem === other.problem;
}

/** Parses each line as a list of faults. `#` starts a comment. */
function parse({ text, problem }: Snapshot): { faults: Fault[]; problems: string[] } {
  if (text === undefined) return { faults: [], problems: [`cannot be read: ${problem}`] };
  const faults: Fault[] = [];
  const problems: string[] = [];
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    const [list = ''] = line.split('#');
    if (list.trim() === '') continue;
    const parsed = parseFaults(list);
    faults.push(...parsed.faults);
    problems.push(...parsed.problems.map((each) => `line ${index + 1}: ${each}`));
    if (problems.length < maxProblems) continue;
    return { faults, problems: [...problems.slice(0, maxProblems), 'later lines were not checked'] };
  }
  return { faults, problems };
}
