// TestHelper handler: runs the helper as a dry run and returns its reply and the predicted outcome.

import * as z from 'zod';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type {
  HelperFile,
  TestHelperRequest,
  TestHelperResponse,
  HelperReply as WireReply,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { invalidField } from '../../../shared/grpc/errors.ts';
import type { CallContext } from '../../../shared/grpc/server/handler.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import type { NodeDirectory, NodeFile } from '../../../shared/model/node-files.ts';
import type { HelperReply } from '../model/helper.ts';
import type { DryRun, DryRunInput } from '../operator/dry-run/dry-run.ts';
import type { OperatorControl } from '../operator/operator-control.ts';
import { identityArgument, parseRequest } from './arguments.ts';
import { callerOf, withRpcErrors } from './control-status.ts';

// Leaves room for the other fields within gRPC's message size limit.
/** The input of a dry run. @limit runs `INVALID_ARGUMENT`. */
const maxInputBytes = 4_000_000;

const identitySchema = z.object({ identity: identityArgument });
const inputSchema = z.object({
  inputJson: z.string().refine((json) => Buffer.byteLength(json) <= maxInputBytes, {
    error: `is longer than ${maxInputBytes} bytes`,
  }),
});

/** @throws RpcError */
export async function testHelper(
  control: Pick<OperatorControl, 'dryRun'>,
  request: TestHelperRequest,
  context: CallContext,
): Promise<TestHelperResponse> {
  const input = inputOf(request);
  const run = await withRpcErrors(() => control.dryRun(input, context.signal));
  const { outcome, reason } = run;
  const fields = { by: callerOf(context), outcome, ...(reason !== '' && { reason }) };
  const identity = input.kind === 'HOST' && { identity: input.identity };
  context.log.info({ event: 'helper_tested', ...identity, ...fields }, 'helper tested by an operator');
  return toTestHelperResponse(run);
}

function inputOf({ input }: TestHelperRequest): DryRunInput {
  switch (input?.$case) {
    case 'identity':
      return { kind: 'HOST', ...parseRequest(identitySchema, { identity: input.value }) };
    case 'inputJson':
      return { kind: 'GIVEN', json: parseRequest(inputSchema, { inputJson: input.value }).inputJson };
    case undefined:
      throw invalidField('input', 'is missing: set identity or input_json');
  }
}

/** Reported if the helper has no exit code. */
const noExitCode = -1;

/** Builds the TestHelper response. It shows whether the helper returned a private key, but never the key. */
export function toTestHelperResponse(run: DryRun): TestHelperResponse {
  const { helperRun, reply } = run;
  return {
    outcome: Outcome[run.outcome],
    reason: run.reason,
    message: run.message,
    inputJson: run.inputJson,
    duration: toDuration(helperRun.durationMs),
    exitCode: helperRun.exitCode ?? noExitCode,
    stderr: helperRun.stderr,
    reply: reply && toReply(reply),
    serverClaimsJson: run.serverClaimsJson,
    ...(run.expIsRelative && { expIsRelative: true }),
    currentVersion: run.currentVersion,
    warnings: [...run.warnings],
    ...(reply?.profile?.name && { profile: reply.profile.name }),
  };
}

function toReply(reply: HelperReply): WireReply {
  const { retryAfterMs, files, directories } = reply;
  return {
    defer: reply.defer,
    shutdown: reply.shutdown,
    msg: reply.msg,
    upgrade: reply.upgrade,
    configuration: Object.fromEntries(reply.configuration),
    actionPolicies: Object.fromEntries(reply.actionPolicies),
    opaPolicies: Object.fromEntries(reply.opaPolicies),
    hasKey: reply.key !== undefined,
    certificate: reply.certificate,
    ca: reply.ca,
    sslDir: reply.ssldir,
    retryAfter: retryAfterMs === undefined ? undefined : toDuration(retryAfterMs),
    ...(files.length > 0 && { files: { items: files.map(toHelperFile) } }),
    ...(directories.length > 0 && { directories: { items: directories.map(toHelperFile) } }),
    ...(reply.managed && { managedJson: JSON.stringify(reply.managed) }),
  };
}

function toHelperFile({ path, content, mode, owner, group }: NodeDirectory & Partial<NodeFile>): HelperFile {
  return { path, size: content?.length ?? 0, mode: mode?.toString(8).padStart(4, '0') ?? '', owner, group };
}
