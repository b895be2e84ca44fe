import { status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { PeerServiceService } from '../../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { ProvisionerServiceService } from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { unary } from '../../../../shared/grpc/server/handler.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { RevokedKeys } from '../../../../shared/tls/revoked-keys.ts';
import { callOwnApi, type LocalMethod } from './local-method.ts';
import { peerService } from './peer-service.ts';
import type { Cluster } from './routed-call.ts';

it.each([
  ['PAUSE', 'aa', status.UNAUTHENTICATED],
  ['PAUSE', 'bb', status.OK],
  ['PAUSE', undefined, status.OK],
  ['REVOKE', 'aa', status.OK],
])(
  'with the key aa revoked, answers a forwarded %s for the key %s with status %d',
  async (merge, callerKeyHash, code) => {
    const [log, definition] = [silentLogger(), ProvisionerServiceService.pause];
    const method = {
      definition,
      route: { to: 'ALL', merge },
      handler: unary(log, () => ({})),
    } as LocalMethod;
    const revoked = new RevokedKeys({ entries: new Set(['sha256:aa']) });
    const cluster = { membership: { self: { peerToken: 't' } }, revoked } as Cluster;
    const call = callOwnApi(
      [peerService(new Map([[definition.path, method]]), cluster, {} as never, log)],
      'm1',
    );
    const request = {
      peerToken: 't',
      caller: 'ops-2',
      callerKeyHash,
      path: definition.path,
      request: Buffer.of(),
    };
    expect(await call(PeerServiceService.forward, request)).toMatchObject({ code });
  },
);
