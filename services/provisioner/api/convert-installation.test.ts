import { expect, it } from 'vitest';
import { NodeCondition } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { RunId } from '../../../shared/model/identity.js';
import { nodeRecord } from '../../../test/support/node-records.js';
import { toWireRecord } from './node-records.js';

const runId = 'r1' as RunId;
const installation = {
  runId,
  configurationId: runId,
  source: 'FILES',
  credentials: [{ kind: 'TLS_CERTIFICATE', state: 'MISSING' }],
  modifiedPaths: [],
  modifiedCount: 0,
} as const;
const record = nodeRecord('n1', {
  state: 'CONFIRMED',
  updatedBy: runId,
  installation,
  assessment: { condition: 'CURRENT', message: '' },
  checkIn: { at: 0, trustedCas: [], caStatement: 0 },
  conflict: { at: 0, address: 'a:1', newcomerAddress: 'b:1' },
});

it('converts the condition, the faults and a recent clone', () => {
  expect(toWireRecord(record, 1)).toMatchObject({
    installation: { condition: NodeCondition.OUTDATED, reported: true, credentials: [{ fault: 'MISSING' }] },
    clone: { address: 'a:1', otherAddress: 'b:1' },
  });
  expect(toWireRecord(record, 3_600_000).clone).toBeUndefined();
});

it.each([{ source: 'ESTIMATE' as const }, { runId: 'r0' as RunId }])(
  'lists no credentials for %j',
  (over) => {
    const wire = toWireRecord({ ...record, installation: { ...installation, ...over } }, 1);
    expect(wire.installation).toMatchObject({ reported: false, credentials: [] });
  },
);
