// Performs the dashboard's actions. The provisioner decides whether the caller may.

import { z } from 'zod';
import { provisionLine, reprovisionLine } from '../../control/lines.js';
import { obstacleWarning } from '../../status/obstacle.js';
import type { ActionRequest, Notice } from '../protocol.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { HttpError } from './http.js';

const actionSchema: z.ZodType<ActionRequest> = z.discriminatedUnion('action', [
  z.strictObject({ action: z.enum(['pause', 'resume']), message: z.string() }),
  z.strictObject({ action: z.enum(['retry', 'reprovision']), identity: z.string() }),
]);

/** @throws HttpError if the body is not an action; CommandError if the provisioner refuses it */
export async function perform(api: ProvisionerApi, body: unknown): Promise<Notice> {
  const { data: request, error } = actionSchema.safeParse(body);
  if (request === undefined) throw new HttpError(400, `invalid action: ${z.prettifyError(error)}`);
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
  }
}

async function withWarning(api: ProvisionerApi, result: string): Promise<Notice> {
  const warning = await obstacleWarning(api.getStatus({}));
  return { message: warning === undefined ? result : `${result}. Warning: ${warning}` };
}
