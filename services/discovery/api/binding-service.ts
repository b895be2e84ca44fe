// Implements slipway.discovery.v1.BindingService, through which the provisioner sends its bindings and revoked keys.

import type {
  AddRevokedKeysRequest,
  BindingServiceServer,
  SetBindingsRequest,
  NameBinding as WireBinding,
} from '../../../shared/gen/slipway/discovery/v1/bindings.js';
import { invalidField } from '../../../shared/grpc/errors.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import { fromDuration } from '../../../shared/grpc/time.js';
import { parseIdentity } from '../../../shared/model/identity.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { keyHashPattern, type RevokedKeys, revokedKeysCapacity } from '../../../shared/tls/revoked-keys.js';
import { fingerprintFormat, parseFingerprint } from '../../../shared/trust/node-key.js';
import type { NameBinding } from '../registry/bindings.js';

const maxBindings = 200;

/** Creates the handlers. Each applies all entries of a request or none. */
export function bindingService(
  bind: (binding: NameBinding) => void,
  revoked: RevokedKeys | undefined,
  log: Logger,
): BindingServiceServer {
  return {
    setBindings: unary(log, ({ bindings }: SetBindingsRequest) => {
      if (bindings.length > maxBindings)
        throw invalidField('bindings', `expected at most ${maxBindings} entries`);
      for (const binding of bindings.map(toBinding)) bind(binding);
      return {};
    }),
    addRevokedKeys: unary(log, ({ keyHashes }: AddRevokedKeysRequest) => {
      const total = new Set([...(revoked?.published ?? []), ...keyHashes]).size;
      if (total > revokedKeysCapacity || !keyHashes.every((each) => keyHashPattern.test(each)))
        throw invalidField(
          'key_hashes',
          `expected SHA-256 hashes, and at most ${revokedKeysCapacity} in total`,
        );
      for (const each of keyHashes) revoked?.published.add(each);
      return {};
    }),
  };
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
