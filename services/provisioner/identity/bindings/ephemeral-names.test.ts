import { expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { provisionedEvent } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { allPartitions } from '../../model/partition.ts';
import { EphemeralNames } from './ephemeral-names.ts';

const node = machine('n1', 1);
const checkIn = { updateRunId: undefined, renewalDue: false, routine: true, trustedCas: [], caStatement: 0 };

/** Returns a started component, and a function that passes minutes in which another node reports. */
async function open(record: NodeRecord, options: Parameters<typeof openNodeKeys>[0] = {}) {
  const keys = await openNodeKeys(options);
  const forgotten: unknown[] = [];
  const names = new EphemeralNames({
    signal: new AbortController().signal,
    ...keys,
    records: { all: () => [record], get: () => record, update: () => {}, flushBriefly: async () => {} },
    deliveries: { forget: async () => {} },
    hasHost: () => false,
    watches: () => [{ connected: true, since: 0, epoch: 'first' }],
    isServing: () => true,
    listRefusals: async () => ({ refusals: [], reasons: [], unavailable: [] }),
    sightingIntervalMs: () => 60_000,
    logId: () => 'first',
    events: { publish: (event) => void forgotten.push(event) },
    log: silentLogger(),
  });
  names.start();
  const pass = async (minutes: number) => {
    for (let minute = 0; minute < minutes; minute++) {
      names.observe(provisionedEvent('other', 1));
      await keys.clock.advance(60_000);
    }
    return forgotten.length;
  };
  await pass(1);
  return { ...keys, names, pass };
}

test.each([
  ['the interval that discovery has lengthened', 1_800_000, 120],
  ['the longest interval if discovery sends none', undefined, 240],
])('waits four times %s', async (_, checkInIntervalMs, minutes) => {
  const { names, bind, pass } = await open(nodeRecord('n1'));
  await bind(node, { ephemeralMs: 60_000 });
  names.consider(provisionedEvent('n1', 1, undefined, '', { checkIn, checkInIntervalMs }));
  expect([await pass(minutes - 1), await pass(3)]).toEqual([0, 1]);
});

test('counts nothing while another member owns the name, and waits 80 minutes after a handover', async () => {
  const record = nodeRecord('n1');
  const { names, bindings, bind, pass } = await open(record);
  await bind(node, { ephemeralMs: 60_000 });
  names.consider(provisionedEvent('n1', 1));
  bindings.forget(allPartitions);
  await pass(300);
  await bindings.restore(allPartitions);
  expect([await pass(79), await pass(3)]).toEqual([0, 1]);
});

test('keeps a static target, which sends no reports', async () => {
  const { bind, pass } = await open(nodeRecord('n1', { source: 'PROBED' }));
  await bind(node, { ephemeralMs: 60_000 });
  expect(await pass(300)).toBe(0);
});

test('keeps a confirmed node without a key, although an ephemeral token once claimed its name', async () => {
  const { pass } = await open(
    nodeRecord('n1', { ephemeralMs: 60_000, confirmed: { at: 1, runId: newRunId() } }),
  );
  expect(await pass(300)).toBe(0);
});

test('a forgotten name that is listed for a TPM needs the TPM again', async () => {
  const tpms = { covers: () => true, hashOf: () => 'listed', authoritiesFor: () => undefined };
  const { enroller, token, pass } = await open(nodeRecord('n1'), { tpms });
  const jwt = await token({ ephemeralSeconds: 60 });
  const attested = { ...node, attestation: { ekSha256: 'listed', certified: false } };
  await enroller.enrol(attested, jwt);
  expect(await pass(90)).toBe(1);
  expect(await enroller.enrol(node, jwt, true)).toEqual({ kind: 'ATTESTATION_DUE' });
  expect(await enroller.enrol(attested, jwt, true)).toMatchObject({ kind: 'BOUND' });
});
