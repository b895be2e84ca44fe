// Applies one change to several names, and reports each result.

import { status } from '@grpc/grpc-js';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes, SilentExitError } from '../../command-error.ts';
import { type MessageCodec, toDocument } from '../../presentation/json/document.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import type { Terminal } from '../../terminal.ts';
import type { IdentityOptions } from './list.ts';

export interface Change<Request, Response> {
  /** The response's message name, without its package. */
  readonly type: string;
  readonly codec: MessageCodec<Response>;
  send(request: Request): Promise<Response>;
  describe(response: Response, request: Request): string;
  /** Returns the lines that follow the description. */
  details?(response: Response, request: Request): string[];
}

const maxConcurrentCalls = 8;

/**
 * A refused name does not stop the others.
 *
 * @throws SilentExitError if a change failed, with that error's exit code if all failed alike
 */
export async function changeEach<Request extends { readonly identity: string }, Response>(
  requests: readonly Request[],
  change: Change<Request, Response>,
  { json }: IdentityOptions,
  terminal: Terminal,
): Promise<void> {
  const slots = new Semaphore(maxConcurrentCalls);
  let fatal: CommandError | undefined;
  const attempt = async (request: Request) => {
    // Without a connection or the role, every further call would fail in the same way.
    if (fatal !== undefined) return { request, error: fatal };
    try {
      return { request, response: await change.send(request) };
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if (error.exitCode === exitCodes.unreachable || error.exitCode === exitCodes.notAllowed) fatal = error;
      return { request, error };
    }
  };
  const results = [];
  const codes = new Set<CommandError['exitCode']>();
  for (const pending of requests.map((request) => slots.use(() => attempt(request)))) {
    const { request, response, error } = await pending;
    const { identity } = request;
    if (error === undefined) {
      results.push({
        identity,
        response: json && toDocument(`slipway.provisioner.v1.${change.type}`, change.codec, response),
      });
      const lines = [change.describe(response, request), ...(change.details?.(response, request) ?? [])];
      if (!json) terminal.out(lines.map((line) => `${printable(line)}\n`).join(''));
    } else {
      results.push({ identity, error: error.message });
      codes.add(error.exitCode);
      const subject = namesNode(error) ? '' : `${printable(identity)}: `;
      terminal.err(`slipway: ${subject}${error.message}\n`);
    }
  }
  if (json) terminal.out(jsonDocument({ results }));
  const [code] = codes;
  if (code !== undefined) throw new SilentExitError(codes.size === 1 ? code : exitCodes.failed);
}

/** The provisioner names a node that is unknown or in the wrong state. */
function namesNode({ cause }: CommandError): boolean {
  return cause instanceof RpcError && [status.NOT_FOUND, status.FAILED_PRECONDITION].includes(cause.code);
}
