// Messages between the service and the spawner. Both run the same build, so messages are neither versioned nor
// validated.

import { tryParseJson } from '../../../../../shared/json.ts';
import { encodeFrame, type Frame } from './frames.ts';

/** `exec` starts a process for each input. `persistent` reuses processes that read and answer one line at a time. */
export type HelperMode = 'exec' | 'persistent';

/** A helper's standard error. @limit runs Only the end is kept. */
export const maxStderrBytes = 2_048;

/** Settings shared by all helpers that the spawner starts. */
export interface Setup {
  readonly mode: HelperMode;
  readonly command: readonly [program: string, ...args: string[]];
  /** Persistent processes are replaced when one of these paths changes. */
  readonly codeFiles: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The time from a helper's start, or from a persistent request, until the process group is killed. */
  readonly timeoutMs: number;
  readonly maxOutputBytes: number;
}

/** A process's exit status. */
export interface Exit {
  readonly kind: 'EXITED';
  readonly code: number | null;
  readonly signal: string | null;
}

/** A persistent process closed its stdin or stdout but kept running. */
export interface Closed {
  readonly kind: 'CLOSED';
  readonly stream: 'stdin' | 'stdout';
}

/**
 * The result for one input. The first cause wins, so a program that is killed at its timeout is TIMED_OUT. `answered`
 * is the number of earlier inputs that a persistent process answered.
 */
export type ProgramEnd =
  | Exit
  | { readonly kind: 'TIMED_OUT'; readonly answered?: number }
  | { readonly kind: 'TOO_LARGE' }
  /** `code` is the system error code, such as ENOENT. */
  | { readonly kind: 'NOT_STARTED'; readonly code: string }
  | { readonly kind: 'KILLED' }
  /** A persistent process answered with one line. */
  | { readonly kind: 'ANSWERED' }
  /** A persistent process ended without answering. */
  | { readonly kind: 'UNANSWERED'; readonly cause: Exit | Closed; readonly answered: number }
  /** A persistent process wrote output that cannot be attributed to this input. */
  | { readonly kind: 'PROTOCOL_ERROR'; readonly fault: 'MULTIPLE_LINES' | 'INPUT_NOT_READ' };

export interface ProgramReport {
  readonly end: ProgramEnd;
  /** At most the last 2 KiB. */
  readonly stderr: string;
  readonly stderrBytes: number;
}

/** Describes a persistent process that ended without failing a run. */
export interface ProcessLoss {
  /** PROTOCOL_ERROR means that it wrote to stdout while idle, and OUTDATED that its code has changed. */
  readonly cause: Exit | Closed | { readonly kind: 'PROTOCOL_ERROR' } | { readonly kind: 'OUTDATED' };
  /** True if it had a request, which is retried on another process. */
  readonly hadRequest: boolean;
  /** The number of inputs that it answered. */
  readonly answered: number;
  /** At most the last 2 KiB since its last answer. */
  readonly stderr: string;
}

export type ToSpawner =
  | { readonly type: 'SETUP'; readonly setup: Setup }
  | { readonly type: 'RUN'; readonly id: number; readonly input: Buffer }
  | { readonly type: 'KILL'; readonly id: number }
  /** Follows a persistent process's answer: reuse the process, or kill it. */
  | { readonly type: 'RELEASE'; readonly id: number; readonly reusable: boolean };

export type FromSpawner =
  /** Reports a process group that the service must kill if the spawner dies. */
  | { readonly type: 'STARTED'; readonly pid: number }
  | { readonly type: 'GONE'; readonly pid: number; readonly loss: ProcessLoss | undefined }
  | { readonly type: 'OUTPUT'; readonly id: number; readonly chunk: Buffer }
  | { readonly type: 'ENDED'; readonly id: number; readonly report: ProgramReport };

const kinds = { SETUP: 1, RUN: 2, KILL: 3, STARTED: 4, OUTPUT: 5, ENDED: 6, GONE: 7, RELEASE: 8 } as const;

export function encodeMessage(message: ToSpawner | FromSpawner): Buffer {
  const kind = kinds[message.type];
  switch (message.type) {
    case 'SETUP':
      return encodeFrame(kind, 0, json(message.setup));
    case 'RUN':
      return encodeFrame(kind, message.id, message.input);
    case 'KILL':
      return encodeFrame(kind, message.id, Buffer.alloc(0));
    case 'RELEASE':
      return encodeFrame(kind, message.id, Buffer.of(message.reusable ? 1 : 0));
    case 'STARTED':
      return encodeFrame(kind, message.pid, Buffer.alloc(0));
    case 'GONE':
      return encodeFrame(
        kind,
        message.pid,
        message.loss === undefined ? Buffer.alloc(0) : json(message.loss),
      );
    case 'OUTPUT':
      return encodeFrame(kind, message.id, message.chunk);
    case 'ENDED':
      return encodeFrame(kind, message.id, json(message.report));
  }
}

/** @throws Error if the frame is not a service-to-spawner message */
export function decodeToSpawner({ kind, id, payload }: Frame): ToSpawner {
  switch (kind) {
    case kinds.SETUP:
      return { type: 'SETUP', setup: JSON.parse(payload.toString()) };
    case kinds.RUN:
      return { type: 'RUN', id, input: payload };
    case kinds.KILL:
      return { type: 'KILL', id };
    case kinds.RELEASE:
      return { type: 'RELEASE', id, reusable: payload[0] === 1 };
    default:
      throw new Error(`unknown frame ${kind}`);
  }
}

/** Returns undefined if the frame is not a well-formed spawner-to-service message. */
export function decodeFromSpawner({ kind, id, payload }: Frame): FromSpawner | undefined {
  switch (kind) {
    case kinds.STARTED:
      // The service may kill this process group, and the groups 0 and 1 have special meanings.
      return id > 1 ? { type: 'STARTED', pid: id } : undefined;
    case kinds.GONE: {
      if (payload.length === 0) return { type: 'GONE', pid: id, loss: undefined };
      const loss = parseObject<ProcessLoss>(payload);
      return loss?.cause?.kind === undefined ? undefined : { type: 'GONE', pid: id, loss };
    }
    case kinds.OUTPUT:
      return { type: 'OUTPUT', id, chunk: payload };
    case kinds.ENDED: {
      const report = parseObject<ProgramReport>(payload);
      return report?.end?.kind === undefined ? undefined : { type: 'ENDED', id, report };
    }
    default:
      return undefined;
  }
}

function parseObject<T>(payload: Buffer): T | undefined {
  return (tryParseJson(payload.toString()) as T | null) ?? undefined;
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}
