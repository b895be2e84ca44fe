// Validates and performs the dashboard's actions. The provisioner decides whether the caller may.

import * as z from 'zod';
import { obstacleWarning } from '../../connection/obstacle.ts';
import { provisionLine, reprovisionLine } from '../../presentation/hosts/control.ts';
import { summariseLines } from '../../presentation/text/multiline.ts';
import { type ActionRequest, maxNamedNodes, type Notice, rolloutOperations } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { HttpError, parseBody } from './http.ts';
import { approve, retire, verify } from './identity-actions.ts';
import type { Plans } from './plans.ts';
import { applyPlan, roll } from './rollout-actions.ts';
import { type Selections, selectionSchema as selection } from './selection.ts';

const machine = { identity: z.string(), nodeKey: z.string().min(1) };
const pace = { batchSize: z.int().min(1).max(1000), maxFailures: z.int().min(1).max(1_000_000) };

const actionSchema: z.ZodType<ActionRequest> = z.discriminatedUnion('action', [
  z.strictObject({ action: z.enum(['pause', 'resume']), message: z.string() }),
  z.strictObject({ action: z.enum(['retry', 'reprovision', 'forget']), identity: z.string() }),
  z.strictObject({
    action: z.literal('approve'),
    machines: z.array(z.strictObject(machine)).min(1).max(maxNamedNodes),
  }),
  z.strictObject({ action: z.literal('verify'), fingerprint: z.string(), boundKey: z.string(), ...machine }),
  z.strictObject({ action: z.literal('retire'), selection }),
  z.strictObject({ action: z.literal('roll'), operation: z.enum(rolloutOperations), selection, ...pace }),
  z.strictObject({ action: z.literal('apply'), plan: z.string(), ...pace }),
  z.strictObject({ action: z.enum(['stop-rollout', 'resume-rollout']), id: z.string() }),
  z.strictObject({ action: z.literal('test-webhook'), name: z.string() }),
  z.strictObject({ action: z.literal('open-enrolment') }),
]);

export interface ActionContext {
  readonly api: ProvisionerApi;
  readonly plans: Plans;
  readonly selections: Selections;
}

/** @throws HttpError if the body is not an action; CommandError if the provisioner refuses it */
export async function perform({ api, plans, selections }: ActionContext, body: unknown): Promise<Notice> {
  const request = parseBody(actionSchema, body, 'action');
  switch (request.action) {
    case 'pause':
      await api.pause({ message: request.message });
      return { message: 'Provisioning is paused' };
    case 'resume': {
      const { pause } = await api.resume({ message: request.message });
      return { message: pause?.paused ? 'Provisioning is still paused' : 'Provisioning has resumed' };
    }
    case 'retry': {
      const { identity } = request;
      return withWarning(
        api,
        provisionLine(identity, await api.provisionHost({ identity, address: '', force: false })),
      );
    }
    case 'reprovision': {
      const { identity } = request;
      return withWarning(
        api,
        reprovisionLine(identity, await api.reprovisionHost({ identity, address: '' })),
      );
    }
    case 'approve':
      return approve(api, request.machines);
    case 'verify':
      return verify(api, request);
    case 'retire':
      return retire(api, selections.names(request.selection));
    case 'forget':
      await api.forgetIdentity({ identity: request.identity });
      return { message: `The name ${request.identity} is free` };
    case 'open-enrolment':
      await api.openEnrolment({});
      return { message: 'Enrolment is open' };
    case 'roll':
      return roll(api, selections, request);
    case 'apply':
      return applyPlan(api, plans, request);
    case 'stop-rollout':
      await api.stopRollout({ id: request.id });
      return { message: 'The rollout sends no more requests' };
    case 'resume-rollout':
      await api.resumeRollout({ id: request.id });
      return { message: 'The rollout has resumed' };
    case 'test-webhook': {
      const { delivered, status, error } = await api.testWebhook({ name: request.name });
      if (!delivered)
        throw new HttpError(409, `the receiver did not accept the sample: ${summariseLines(error)}`);
      return { message: `The receiver accepted the sample with HTTP ${status}` };
    }
  }
}

async function withWarning(api: ProvisionerApi, result: string): Promise<Notice> {
  const warning = await obstacleWarning(api.getStatus({}));
  return { message: warning === undefined ? result : `${result}. Warning: ${warning}` };
}
