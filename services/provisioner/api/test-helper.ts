// TestHelper handler: runs the helper as a dry run and returns its reply and the predicted outcome.

import { z } from 'zod';
import type {
  TestHelperRequest,
  TestHelperResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { invalidField } from '../../../shared/grpc/errors.js';
import type { CallContext } from '../../../shared/grpc/server/handler.js';
import type { DryRunInput } from '../operator/dry-run/dry-run.js';
import type { OperatorControl } from '../operator/operator-control.js';
import { identityArgument, parseRequest } from './arguments.js';
import { callerOf, withRpcErrors } from './control-status.js';
import { toTestHelperResponse } from './convert-dry-run.js';

/** Leaves room for the other fields within gRPC's message size limit. */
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
