// An in-process connection from the provisioner to the simulated discovery service, using the real wire encoding.

import { status } from '@grpc/grpc-js';
import { domainPosition, encodeEvent, encodeSynced } from '../../../services/discovery/api/convert.ts';
import type { WatchItem } from '../../../services/discovery/watch/watch.ts';
import type { ConnectDiscovery } from '../../../services/provisioner/cycle/sightings/watch.ts';
import { WatchNodesResponse } from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { parseFingerprint } from '../../../shared/trust/node-key.ts';
import type { SimulatedDiscovery } from './discovery.ts';
import type { ProcessInstance } from './process-instance.ts';

/**
 * @param proc the provisioner process; when it exits, its streams end without a callback
 * @param discovery returns the running discovery service, or undefined while it is down
 */
export function connectDiscovery(
  proc: ProcessInstance,
  discovery: (address: string) => SimulatedDiscovery | undefined,
): ConnectDiscovery {
  return (address) => {
    const service = discovery(address);
    return {
      watch: (request, message, ended) => {
        const cancel = new AbortController();
        const stream = async () => {
          // Like a real stream, deliver nothing before watch() has returned.
          await Promise.resolve();
          if (service === undefined) return;
          const send = (item: WatchItem) => message(WatchNodesResponse.decode(encode(service, item)));
          await service.watch(
            domainPosition(request.resume),
            send,
            AbortSignal.any([proc.ended, cancel.signal]),
          );
        };
        const end = () => ended(new RpcError(status.UNAVAILABLE, 'discovery is down'));
        proc.during(stream).then(end, end);
        return () => cancel.abort();
      },
      discover: async () => void service?.cycles.discover(),
      acknowledge: (checkIns) =>
        proc.during(async () => {
          for (const checkIn of checkIns) service?.registry.acknowledge(checkIn);
        }),
      setBindings: (bindings) =>
        proc.during(async () => {
          if (service === undefined || service.proc.hasExited)
            throw new RpcError(status.UNAVAILABLE, 'discovery is down');
          for (const { identity, nodeKey, ...rest } of bindings)
            service.registry.bind({
              ...rest,
              identity: identity as Identity,
              nodeKey: parseFingerprint(nodeKey),
            });
        }),
      close: () => {},
    };
  };
}

function encode({ epoch, intervalMs }: SimulatedDiscovery, item: WatchItem): Buffer {
  return item.kind === 'SYNCED'
    ? encodeSynced({ epoch, revision: item.revision }, intervalMs)
    : encodeEvent({ epoch, audience: 'PROVISIONER' }, item.revision, item.event);
}
