// Implements slipway.discovery.v1.BindingService, through which the provisioner sends its bindings, revocations
// and heartbeats.

import { status } from '@grpc/grpc-js';
import type {
  AddRevokedKeysRequest,
  AddRevokedTokensRequest,
  BindingServiceServer,
  SendHeartbeatRequest,
  SetBindingsRequest,
  NameBinding as WireBinding,
} from '../../../shared/gen/slipway/discovery/v1/bindings.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import { fromDuration, toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import { type Heartbeat, heartbeatLimits } from '../../../shared/model/heartbeat.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { summariseSiteCas } from '../../../shared/tls/site-cas.ts';
import { fingerprintFormat, parseFingerprint } from '../../../shared/trust/node-key.ts';
import { revocationsCapacity, sha256Pattern } from '../../../shared/trust/stored-revocations.ts';
import type { Files } from '../files.ts';
import type { NameBinding } from '../registry/bindings.ts';
import type { LiveProvisioners } from '../registry/provisioners.ts';

const maxBindings = 200;

/** The sets that discovery's checks consult. */
export interface RevokedHashes {
  /** Undefined without TLS. */
  readonly keys: Set<string> | undefined;
  /** Undefined if tokens are not verified. */
  readonly tokens: Set<string> | undefined;
}

/** Creates the handlers. Each applies all entries of a request or none. */
export function bindingService(
  bind: (binding: NameBinding) => void,
  revoked: RevokedHashes,
  provisioners: LiveProvisioners,
  { tls, caStatements }: Pick<Files, 'tls' | 'caStatements'>,
  log: Logger,
): BindingServiceServer {
  return {
    getSiteCas: unary(log, async () => summariseSiteCas(tls?.files.current, caStatements?.current)),
    sendHeartbeat: unary(log, (request: SendHeartbeatRequest, { peerHost }) => {
      const { others, uptimeMs } = provisioners.record(toHeartbeat(request), peerHost);
      return {
        others: others.map(({ provisioner, startedAt, lineage, address, sequence }) => ({
          heartbeat: { provisioner, startedAt: toTimestamp(startedAt), lineage: [...lineage] },
          address,
          sequence,
        })),
        uptime: toDuration(Math.floor(uptimeMs)),
      };
    }),
    setBindings: unary(log, ({ bindings }: SetBindingsRequest) => {
      if (bindings.length > maxBindings)
        throw invalidField('bindings', `expected at most ${maxBindings} entries`);
      for (const binding of bindings.map(toBinding)) bind(binding);
      return {};
    }),
    addRevokedKeys: unary(log, ({ keyHashes }: AddRevokedKeysRequest) => {
      addHashes(revoked.keys ?? new Set(), keyHashes, 'key_hashes');
      return {};
    }),
    addRevokedTokens: unary(log, ({ fingerprints }: AddRevokedTokensRequest) => {
      if (revoked.tokens === undefined) {
        const message = 'it verifies no tokens; set jwt_verify_cert there';
        throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'TOKENS_OFF' });
      }
      addHashes(revoked.tokens, fingerprints, 'fingerprints');
      return {};
    }),
  };
}

function toHeartbeat({ provisioner, startedAt, lineage }: SendHeartbeatRequest): Heartbeat {
  const { lineageIds, idLength } = heartbeatLimits;
  const isId = (text: string) => text !== '' && text.length <= idLength;
  if (!isId(provisioner)) throw invalidField('provisioner', `expected 1 to ${idLength} characters`);
  if (lineage.length > lineageIds || !lineage.every(isId))
    throw invalidField('lineage', `expected at most ${lineageIds} IDs of 1 to ${idLength} characters`);
  if (startedAt === undefined || Number.isNaN(startedAt.getTime()))
    throw invalidField('started_at', 'expected a time');
  return { provisioner, startedAt: startedAt.getTime(), lineage };
}

function addHashes(revoked: Set<string>, hashes: readonly string[], field: string): void {
  const total = new Set([...revoked, ...hashes]).size;
  if (total > revocationsCapacity || !hashes.every((each) => sha256Pattern.test(each)))
    throw invalidField(field, `expected SHA-256 hashes, and at most ${revocationsCapacity} in total`);
  for (const each of hashes) revoked.add(each);
}

function toBinding(wire: WireBinding, index: number): NameBinding {
  const identity = parseIdentity(wire.identity);
  if (identity === undefined) throw invalidField(`bindings.${index}.identity`, 'is not a valid identity');
  const nodeKey = parseFingerprint(wire.nodeKey);
  if (nodeKey === undefined && wire.nodeKey !== '')
    throw invalidField(`bindings.${index}.node_key`, `expected ${fingerprintFormat}`);
  const { retired, announce } = wire;
  const expiresInMs = wire.expiresIn && fromDuration(wire.expiresIn);
  return {
    identity,
    nodeKey,
    retired,
    announce,
    rebindableForMs: fromDuration(wire.rebindableFor),
    expiresInMs,
  };
}
