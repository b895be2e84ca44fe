// A test fixture that builds the provisioner's node key components on a keyed store in memory and a fake clock.

import { credentials } from '@grpc/grpc-js';
import { SiteRefusals } from '../../../services/provisioner/cycle/sightings/site-refusals.ts';
import { NodeKeys, type NodeKeysOptions } from '../../../services/provisioner/identity/bindings/node-keys.ts';
import type { Applicant } from '../../../services/provisioner/model/binding.ts';
import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { MemoryKeyedStore } from '../../../services/provisioner/state/store/local/memory-keyed-store.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Metrics } from '../../../shared/telemetry/metrics.ts';
import type { NewProvisioningToken } from '../../../shared/trust/mint-provisioning-token.ts';
import { keyFingerprint } from '../../../shared/trust/node-key.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import type { RevocationFile } from '../../../shared/trust/token-revocations.ts';
import { TokenVerifier } from '../../../shared/trust/token-verifier.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { identity } from '../node-events.ts';
import { noRecordedEvents } from '../node-records.ts';
import { SiteKeys } from '../site-keys.ts';

const site = new SiteKeys();

/** Returns a machine whose key depends only on the number. */
export function machine(name: string, key: number): Applicant {
  return {
    identity: identity(name),
    nodeKey: keyFingerprint(Buffer.of(key)),
    address: `192.0.2.${key}:7430`,
  };
}

/** Returns the components, which own every partition. `node_keys` is optional by default. */
export async function openNodeKeys(
  over: Partial<NodeKeysOptions> = {},
  revokedTokens?: RevocationFile,
  clock = new FakeClock(),
) {
  const verifier = new TokenVerifier(async () => site.verificationKey, 10, revokedTokens);
  const tokenRevocations = verifier.revocations;
  const { store = new MemoryKeyedStore() } = over;
  const metrics = new Metrics({ site: 'test', service: 'provisioner', processMetrics: false });
  const { signal } = new AbortController();
  const refusals = new SiteRefusals({
    signal,
    clock,
    metrics,
    credentials: credentials.createInsecure(),
    tokenRevocations,
    watches: () => [],
  });
  const events: ProvisioningEvent[] = [];
  const eventLog = { logId: 'first' };
  const keys = new NodeKeys({
    ...{ store, refusals, metrics, clock, signal, log: silentLogger() },
    tokenRevocations,
    mode: 'optional',
    maxCount: 1_000,
    membership: undefined,
    eventLog: { ...noRecordedEvents, position: () => ({ ...eventLog, sequence: 0 }) },
    trust: { enrolment: { tokens: verifier }, tokens: () => [new Secret('s3cret')], clock },
    recordOf: () => undefined,
    events: { publish: (event) => void events.push(event) },
    ...over,
  });
  await keys.bindings.restore(allPartitions);
  return {
    ...keys,
    ...{ store, clock, metrics, eventLog, refusals, tokenRevocations },
    token: async (options: Partial<NewProvisioningToken> = {}) =>
      new Secret(await site.token(clock.now() / 1000, options)),
    bind: ({ identity, nodeKey }: Applicant, more: object = {}) =>
      keys.bindings.update(identity, () => ({ nodeKey, ...more })),
    changes: () => events.flatMap((event) => (event.type === 'BINDING_CHANGED' ? [event.change] : [])),
    refused: async () =>
      (await refusals.list({ identity: '', limit: 100 })).refusals.map(({ reason }) => reason),
  };
}
