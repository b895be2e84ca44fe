// Converts the helper's exit status and output into a reply or a HelperError. A failed exit takes precedence over the
// output.

import { formatDuration } from '../../../../shared/config/durations.ts';
import { HelperError, type HelperReply } from '../../model/helper.ts';
import { JsonError } from './json.ts';
import { parseReply, type ReplyOptions, WrongNodeError } from './reply.ts';
import { describeEnd } from './spawner/persistent/loss.ts';
import type { ProgramEnd } from './spawner/protocol.ts';

/** A helper's reply without `features.files`. @limit runs The run fails with `HELPER_TOO_LARGE`. */
const maxReplyBytes = 8 * 2 ** 20;
// Fits a node's files in base64.
/** A helper's reply with `features.files`. @limit runs The run fails with `HELPER_TOO_LARGE`. */
const maxReplyWithFilesBytes = 32 * 2 ** 20;

/** Returns the output size above which a helper fails with HELPER_TOO_LARGE. */
export function maxOutputBytes(filesEnabled = false): number {
  return filesEnabled ? maxReplyWithFilesBytes : maxReplyBytes;
}

export interface HelperRun extends ReplyOptions {
  /** The caller handles helpers that were cancelled or did not start. */
  readonly end: Exclude<ProgramEnd, { kind: 'KILLED' | 'NOT_STARTED' }>;
  readonly stdout: { readonly length: number; toString(): string };
  /** The tail of stderr. */
  readonly stderr: string;
  readonly timeoutMs: number;
}

/** Returns the helper's reply. @throws HelperError if the helper failed or its output is invalid */
export function interpretHelperResult(run: HelperRun): HelperReply {
  const { end, stdout, filesEnabled } = run;
  switch (end.kind) {
    case 'TIMED_OUT':
      throw new HelperError(
        'HELPER_TIMEOUT',
        `${timedOut(run.timeoutMs, end.answered)}${stderrSuffix(run.stderr)}`,
      );
    case 'TOO_LARGE':
      throw new HelperError(
        'HELPER_TOO_LARGE',
        `the helper wrote more than ${maxOutputBytes(filesEnabled)} bytes`,
      );
    case 'EXITED':
      if (end.code !== 0)
        throw new HelperError('HELPER_EXIT', `the helper ${describeEnd(end)}${stderrSuffix(run.stderr)}`);
      if (stdout.length === 0)
        throw new HelperError('HELPER_EMPTY', `the helper wrote nothing${stderrSuffix(run.stderr)}`);
      return parseReply(stdout.toString(), { filesEnabled });
    case 'ANSWERED':
      return parseLine(stdout.toString(), run);
    case 'UNANSWERED':
      throw new HelperError('HELPER_EXIT', `${unanswered(end, stdout.length)}${stderrSuffix(run.stderr)}`);
    case 'PROTOCOL_ERROR':
      throw new HelperError('HELPER_INVALID', protocolErrors[end.fault]);
  }
}

function timedOut(timeoutMs: number, answered: number | undefined): string {
  const limit = formatDuration(timeoutMs);
  if (answered === undefined) {
    return `the helper, or a process that it started, did not finish within ${limit}`;
  }
  return `the helper did not answer within ${limit}${answered === 0 ? `; it has answered nothing yet: ${hint}` : ''}`;
}

/** A persistent helper that never answers was most likely written for exec mode. */
const hint = 'helper_mode: persistent needs a program that answers line by line, and flushes each answer';

function unanswered({ cause, answered }: ProgramEnd & { kind: 'UNANSWERED' }, bytes: number): string {
  const message = `the helper ${describeEnd(cause)} ${bytes === 0 ? 'before it answered' : 'in the middle of its answer'}`;
  const looksLikeExecHelper = answered === 0 && (cause.kind === 'CLOSED' || cause.code === 0);
  return looksLikeExecHelper ? `${message}; ${hint}` : message;
}

const protocolErrors = {
  MULTIPLE_LINES:
    'the helper answered with more than one line; with helper_mode: persistent, an answer must be one line',
  INPUT_NOT_READ: `the helper answered before it had read its whole input; ${hint}`,
} as const;

/** Returns true if the reply does not name its node, so that the process may be out of sync. */
export function isWrongNodeError(error: unknown): boolean {
  return error instanceof HelperError && error.cause instanceof WrongNodeError;
}

/** @throws HelperError */
function parseLine(line: string, { stderr, expectedIdentity, filesEnabled }: HelperRun): HelperReply {
  if (line.trim() === '')
    throw new HelperError('HELPER_EMPTY', `the helper answered with an empty line${stderrSuffix(stderr)}`);
  try {
    return parseReply(line, { expectedIdentity, filesEnabled });
  } catch (error) {
    if (!(error instanceof HelperError && error.cause instanceof JsonError)) throw error;
    const message = `${error.message}; with helper_mode: persistent, an answer must be one line`;
    throw new HelperError(error.reason, message, { cause: error });
  }
}

function stderrSuffix(stderr: string): string {
  const text = stderr.trim();
  return text === '' ? '' : `: ${text}`;
}
