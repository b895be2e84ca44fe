// Builds the connections to discovery and to nodes, and the node keys that guard them.

import type { Clock } from '../../../../shared/async/clock.ts';
import { insecureNodeCredentials } from '../../../../shared/grpc/client/node-credentials.ts';
import { serviceCredentials } from '../../../../shared/grpc/client/service-credentials.ts';
import { parseCidr } from '../../../../shared/net/dial-policy.ts';
import { systemLookup } from '../../../../shared/net/lookup.ts';
import { IdleStreams } from '../../cycle/intake/idle-streams.ts';
import { watchListener } from '../../cycle/intake/watch-listener.ts';
import { createDialer, createFirstContact, type DialerOptions } from '../../cycle/node-client/dialer.ts';
import { Tunnels } from '../../cycle/node-client/tunnels.ts';
import { DiscoveryCas } from '../../cycle/sightings/discovery-cas.ts';
import { DiscoveryClient } from '../../cycle/sightings/discovery-client.ts';
import { Sightings } from '../../cycle/sightings/sightings.ts';
import { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import { guarded } from '../../identity/bindings/guard.ts';
import { NodeKeys } from '../../identity/bindings/node-keys.ts';
import type { Dial, FirstContact } from '../../model/node-agent.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import type { Trust } from '../trust.ts';
import type { Base, Later } from './base.ts';

export interface Network {
  readonly sightings: Sightings;
  readonly refusals: SiteRefusals;
  readonly discoveryCas: DiscoveryCas;
  readonly nodeKeys: NodeKeys;
  readonly tunnels: Tunnels;
  readonly idleStreams: IdleStreams;
  readonly networks: DialerOptions['networks'];
  readonly dial: Dial;
  readonly firstContact: FirstContact;
  readonly timeouts: { readonly identifyTimeoutMs: number; readonly rpcTimeoutMs: number };
}

/** Builds the connections without opening them. `onEvent` receives discovery's events. */
export function createNetwork(base: Base, later: Later, onEvent: (event: NodeEvent) => void): Network {
  const {
    config,
    overrides,
    instance,
    trust,
    copyGuard,
    staleness,
    meters,
    metrics,
    onReadinessChange,
    runtime,
  } = base;
  const { clock } = runtime;
  const credentials = discoveryCredentials(trust, clock);
  const watches = () => sightings.statuses;
  const refusals = new SiteRefusals({
    ...runtime,
    metrics,
    credentials: discoveryCredentials(trust, clock),
    watches,
    fetch: overrides.listRefusals,
    tokenRevocations: trust.tokenRevocations,
  });
  const nodeKeys = new NodeKeys({
    ...runtime,
    mode: config.node_keys,
    closesEmptyStore: config.empty_store === 'closed',
    tpms: trust.tpms,
    joinRules: trust.joinRules,
    tokenRevocations: trust.tokenRevocations,
    store: base.keyedStore,
    maxCount: config.records.max_count,
    membership: base.membership,
    eventLog: base.recordedEvents,
    trust: { enrolment: trust.enrolment, tokens: trust.tokens, clock: runtime.clock },
    recordOf: base.records.get,
    onClaim: (identity, ephemeralMs) =>
      base.records.update(identity, (record) =>
        record.ephemeralMs === ephemeralMs ? undefined : { ephemeralMs },
      ),
    refusals,
    metrics,
  });
  const sightings: Sightings = new Sightings({
    ...runtime,
    bindings: nodeKeys.publisher,
    copyGuard,
    discoveries: config.discovery,
    components: config.lifecycle_component,
    connect:
      overrides.connectDiscovery ?? ((address, name) => new DiscoveryClient(address, credentials, name)),
    lookup: overrides.lookupDiscovery ?? (overrides.connectDiscovery ? undefined : systemLookup),
    listener: watchListener({
      ...runtime,
      onEvent,
      enrolmentSwitch: nodeKeys.enrolmentSwitch,
      onReadinessChange,
      meters,
      staleness,
    }),
  });
  const tunnels = new Tunnels({
    ...runtime,
    instances: () => (copyGuard?.isCleared === false ? [] : watches()),
    credentials: discoveryCredentials(trust, clock),
    // Shorter than the timeout, so that the error names the cause.
    reconnectWaitMs: config.identify_timeout * 0.75,
  });
  const idleStreams = new IdleStreams({
    ...runtime,
    tunnels,
    hostOf: (identity) => later().scheduler.hostReader.get(identity),
    intervalMs: () => staleness.intervalMs,
  });
  const networks = config.node_networks.map(parseCidr);
  const dialing: DialerOptions = {
    openTunnel: (node, signal) => tunnels.open(node, signal),
    site: config.site,
    provisioner: instance,
    maxInventoryBytes: config.max_inventory,
    networks,
    tlsMode: config.tls.mode,
    clientCertificate: trust.tls?.files,
    handshakeMs: Math.max(config.identify_timeout, config.rpc_timeout),
    clock,
    observer: meters,
    onAddressRefused: (identity, ip, message) => refusals.addressRefused(identity, ip, message),
  };
  const { mode, tpms, joinRules, bindings } = nodeKeys;
  const guard = { mode, tpms, joinRules, bindings, copyGuard, clock };
  const connect = overrides.dial ?? createDialer(dialing);
  const contact = overrides.firstContact ?? createFirstContact(dialing);
  const dial: Dial = (node) => guarded(connect(node), guard);
  const firstContact: FirstContact = (address) => {
    const { agent, certificateSha256 } = contact(address);
    return { agent: guarded(agent, guard), certificateSha256 };
  };
  const timeouts = { identifyTimeoutMs: config.identify_timeout, rpcTimeoutMs: config.rpc_timeout };
  const discoveryCas = new DiscoveryCas({ watches, credentials, files: trust.tls?.files });
  return {
    sightings,
    refusals,
    discoveryCas,
    nodeKeys,
    tunnels,
    idleStreams,
    networks,
    dial,
    firstContact,
    timeouts,
  };
}

function discoveryCredentials({ tls }: Trust, clock: Clock) {
  return tls === undefined
    ? insecureNodeCredentials(clock)
    : serviceCredentials(tls.files, 'discovery', clock);
}
