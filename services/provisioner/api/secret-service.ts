// Implements slipway.provisioner.v1.SecretService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import {
  type ListSecretsResponse,
  type SecretServiceServer,
  SecretServiceService,
  SecretSummary,
} from '../../../shared/gen/slipway/provisioner/v1/secrets.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { countFitting, decodePageToken, encodePageToken } from '../../../shared/grpc/pages.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { optionalTimestamp } from '../../../shared/grpc/time.ts';
import {
  maxStoredSecretBytes,
  secretNamePattern,
  secretNameRule,
} from '../../../shared/model/secret-name.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import { decodeProfileText } from '../content/profiles/files.ts';
import { parseSecret } from '../content/profiles/secret-values.ts';
import { ProfileError } from '../model/profile.ts';
import { storableText } from '../state/records/storable-text.ts';
import { StoreError } from '../state/store/log-store.ts';
import type { SecretCommands } from '../updates/secrets/secret-commands.ts';
import { identityArgument, pageSizeArgument, parseRequest } from './arguments.ts';
import { callerOf, withRpcErrors } from './control-status.ts';
import { publishingOff } from './revision-service.ts';
import { served } from './rpcs.ts';

const nameArgument = z.string().regex(secretNamePattern, `expected ${secretNameRule}`);
const targetSchema = z.object({ name: nameArgument, node: identityArgument.optional() });

const setSchema = targetSchema.extend({ value: z.custom<Uint8Array>() });

const deleteSchema = targetSchema
  .extend({ all: z.boolean(), force: z.boolean() })
  .refine(({ all, node }) => !all || node === undefined, { path: ['node'], error: 'must be unset with all' });

const listSchema = z.object({
  name: z.preprocess((name) => name || undefined, nameArgument.optional()),
  pageSize: pageSizeArgument,
  pageToken: z.string().transform(decodePageToken).pipe(z.string('is not a token returned by ListSecrets')),
});

/** @param commands undefined if the site reads its profiles from files */
export function secretService(commands: SecretCommands | undefined, log: Logger): ServedService {
  const handler = <Args, Response>(
    schema: z.ZodType<Args>,
    handle: (site: SecretCommands, args: Args, by: string) => Promise<Response>,
  ) =>
    unary(log, async (request: unknown, context) => {
      if (commands === undefined) throw publishingOff();
      const args = parseRequest(schema, request);
      const by = storableText(callerOf(context), 255);
      return await withRpcErrors(() => handle(commands, args, by)).catch(rethrowStoreError);
    });
  const implementation: SecretServiceServer = {
    setSecret: handler(setSchema, (site, { value, ...target }, by) =>
      site.set(target, parseValue(value), by),
    ),
    listSecrets: handler(listSchema, listSecrets),
    deleteSecret: handler(deleteSchema, (site, deletion, by) => site.delete(deletion, by)),
  };
  return served(SecretServiceService, implementation);
}

/** @throws RpcError, which never quotes the value */
function parseValue(bytes: Uint8Array): Secret {
  const subject = 'the value';
  try {
    const value = parseSecret(subject, decodeProfileText(subject, Buffer.from(bytes), 'secret'));
    if (Buffer.byteLength(value.reveal()) <= maxStoredSecretBytes) return value;
    throw new ProfileError(`${subject} is larger than the limit of ${maxStoredSecretBytes} bytes`);
  } catch (error) {
    if (!(error instanceof ProfileError)) throw error;
    const violations = [{ field: 'value', description: error.message }];
    throw new RpcError(status.INVALID_ARGUMENT, `nothing was stored: ${error.message}`, { violations });
  }
}

async function listSecrets(
  commands: SecretCommands,
  { name, pageSize, pageToken: after }: z.infer<typeof listSchema>,
): Promise<ListSecretsResponse> {
  const cursorOf = (each: { name: string; node?: string | undefined }) => `${each.name} ${each.node ?? ''}`;
  const remaining = (await commands.list(name)).filter((each) => cursorOf(each) > after);
  const found = remaining.slice(0, pageSize).map(({ latest, node = '', problem = '', ...rest }) => ({
    ...rest,
    node,
    problem,
    stored: latest !== undefined,
    setBy: latest?.by ?? '',
    setAt: optionalTimestamp(latest?.at),
  }));
  const fitting = countFitting(found, (summary) => SecretSummary.encode(summary).finish().length);
  const secrets = found.slice(0, fitting);
  const last = secrets.length < remaining.length ? secrets.at(-1) : undefined;
  return { secrets, nextPageToken: last === undefined ? '' : encodePageToken(cursorOf(last)) };
}

function rethrowStoreError(cause: unknown): never {
  if (!(cause instanceof StoreError)) throw cause;
  const message = `the store of secrets has failed: ${cause.message}`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}
