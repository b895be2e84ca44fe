// Provides real pipes for helpers. Node gives child processes sockets, on which /dev/stdin and /dev/stderr cannot be
// opened and which some shells mistake for a remote login.

import { spawn } from 'node:child_process';
import { closeSync, constants, openSync, readlinkSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { messageOf } from '../../../../../shared/errors.ts';

const { O_RDONLY, O_WRONLY, O_NONBLOCK } = constants;
/** References a file without opening it. Linux only; Node has no constant for it. */
const O_PATH = 0o10000000;
const batchSize = 12;
/** After this many consecutive failures, pipes are treated as unavailable on this system. */
const maxFailures = 3;

/** The pipes for one program. The sockets are the spawner's ends. */
export interface ProgramPipes {
  /** The child's ends, for spawn(). Call {@link closeChildFds} afterwards. */
  readonly childFds: readonly [stdin: number, stdout: number, stderr: number];
  readonly stdin: Socket;
  readonly stdout: Socket;
  readonly stderr: Socket;
  closeChildFds(): void;
  /** Returns the pipes to the pool, except those that another process may still have open. */
  release(usage: 'used' | 'unused'): void;
}

/**
 * Pool of reusable pipes. Node cannot create a pipe, but Linux can open both ends of an existing one through /proc. A
 * shell creates them in batches, and they are reopened for each program. A pipe is empty between programs because no
 * process has it open.
 */
export class PipePool {
  readonly #onUnavailable: (why: string) => void;
  readonly #free: number[] = [];
  #failures = 0;

  /** @param onUnavailable called once if pipes are unavailable on this system */
  constructor(onUnavailable: (why: string) => void) {
    this.#onUnavailable = onUnavailable;
  }

  /**
   * Returns the pipes for one program, or undefined if pipes are unavailable.
   *
   * @throws the system error if too many files are open
   */
  async take(): Promise<ProgramPipes | undefined> {
    if (this.#free.length < 3 && this.#failures < maxFailures) await this.#grow();
    const [input, output, errors] = this.#free.splice(-3);
    if (input === undefined || output === undefined || errors === undefined) return undefined;
    return this.#open(input, output, errors);
  }

  #open(input: number, output: number, errors: number): ProgramPipes {
    const ends: number[] = [];
    const open = (pipe: number, flags: number) => {
      const fd = openEnd(pipe, flags);
      ends.push(fd);
      return fd;
    };
    try {
      const childFds = [open(input, O_RDONLY), open(output, O_WRONLY), open(errors, O_WRONLY)] as const;
      const parentFds = [
        open(input, O_WRONLY | O_NONBLOCK),
        open(output, O_RDONLY | O_NONBLOCK),
        open(errors, O_RDONLY | O_NONBLOCK),
      ] as const;
      const stdin = new Socket({ fd: parentFds[0], readable: false, writable: true });
      const stdout = new Socket({ fd: parentFds[1], readable: true, writable: false });
      const stderr = new Socket({ fd: parentFds[2], readable: true, writable: false });
      const release = (usage: 'used' | 'unused') => {
        for (const stream of [stdin, stdout, stderr]) stream.destroy();
        this.#recycle(input, usage === 'unused' || !hasReader(input));
        // A leftover process with an open write end could inject data into the next program's output.
        this.#recycle(output, usage === 'unused' || stdout.readableEnded);
        this.#recycle(errors, usage === 'unused' || stderr.readableEnded);
      };
      return { childFds, stdin, stdout, stderr, closeChildFds: () => closeAll(childFds), release };
    } catch (error) {
      closeAll([...ends, input, output, errors]);
      throw error;
    }
  }

  #recycle(pipe: number, isClean: boolean): void {
    if (isClean) this.#free.push(pipe);
    else closeSync(pipe);
  }

  async #grow(): Promise<void> {
    try {
      this.#free.push(...(await makePipes(batchSize)));
      this.#failures = 0;
    } catch (error) {
      this.#failures += 1;
      if (this.#failures === maxFailures) this.#onUnavailable(messageOf(error));
    }
  }
}

function closeAll(fds: readonly number[]): void {
  for (const fd of fds) closeSync(fd);
}

function openEnd(pipe: number, flags: number): number {
  return openSync(`/proc/self/fd/${pipe}`, flags);
}

/** Returns true if a leftover process still has the pipe open as its stdin. */
function hasReader(pipe: number): boolean {
  const fd = openEnd(pipe, O_WRONLY | O_NONBLOCK);
  try {
    writeSync(fd, '\n');
    return true;
  } catch {
    return false;
  } finally {
    closeSync(fd);
  }
}

/** Creates pipes and returns an O_PATH descriptor for each, which holds neither end open. */
async function makePipes(count: number): Promise<number[]> {
  // Both sides of each pipeline block on a read that never gets a line. The right side prints its PID once the pipe is
  // its stdin.
  const pipeline = '(read -r x <&3) | (read -r pid x </proc/self/stat; echo "$pid"; read -r x) &';
  const script = `exec 3<&0; i=0; while [ $i -lt ${count} ]; do ${pipeline} i=$((i + 1)); done; wait`;
  const shell = spawn('/bin/sh', ['-c', script], {
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
  });
  const exited = new Promise((resolve) => {
    shell.on('close', resolve);
    shell.on('error', resolve);
  });
  const pipes: number[] = [];
  try {
    for (const pid of await firstLines(shell.stdout, count)) {
      const path = `/proc/${pid}/fd/0`;
      const pipe = openSync(path, O_PATH);
      pipes.push(pipe);
      if (!readlinkSync(`/proc/self/fd/${pipe}`).startsWith('pipe:'))
        throw new Error(`${path} is not a pipe`);
    }
    return pipes;
  } catch (error) {
    closeAll(pipes);
    throw error;
  } finally {
    shell.stdin.destroy();
    await exited;
  }
}

async function firstLines(stream: AsyncIterable<Buffer>, count: number): Promise<string[]> {
  let text = '';
  for await (const chunk of stream) {
    text += chunk.toString();
    const lines = text.split('\n');
    if (lines.length > count) return lines.slice(0, count);
  }
  throw new Error('the shell exited before it created the pipes');
}
