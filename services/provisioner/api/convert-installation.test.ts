import { expect, it } from 'vitest';
import { NodeCondition } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { RunId } from '../../../shared/model/identity.ts';
import { quietSite } from '../../../test/support/diagnosis.ts';
import { nodeRecord } from '../../../test/support/node-records.ts';
import type { NodeRecord } from '../model/node-record.ts';
import { diagnose } from '../monitoring/diagnosis/diagnose.ts';
import { toWireRecord } from './node-records.ts';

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

const wireAt = (each: NodeRecord, now: number) => toWireRecord(each, diagnose(each, quietSite, now), now);

it('converts the condition, the faults and a recent clone', () => {
  expect(wireAt(record, 1)).toMatchObject({
    installation: { condition: NodeCondition.OUTDATED, reported: true, credentials: [{ fault: 'MISSING' }] },
    clone: { address: 'a:1', otherAddress: 'b:1' },
  });
  expect(wireAt(record, 3_600_000).clone).toBeUndefined();
});

it.each([{ source: 'ESTIMATE' as const }, { runId: 'r0' as RunId }])(
  'lists no credentials for %j',
  (over) => {
    const wire = wireAt({ ...record, installation: { ...installation, ...over } }, 1);
    expect(wire.installation).toMatchObject({ reported: false, credentials: [] });
  },
);
