import { expect, test } from 'vitest';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { GetFleetHealthResponse, NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  GetHostResponse,
  GetStatusResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { plainView } from '../../../test/support/views.ts';
import { briefColumns, RecordTable } from '../fleet/lines.ts';
import { whyLines } from '../hosts/why.ts';
import { attentionOf } from '../status/attention.ts';
import { statusLines } from '../status/lines.ts';

const frozen = {
  code: 'FROZEN',
  severity: 'INFO',
  cause: 'is frozen by its profile',
  details: 'audit\u001b',
};
const record = NodeRecord.create({ identity: 'db-1', health: NodeHealth.WELL, findings: [frozen] });
const sentence = 'is frozen by its profile: audit\\u{1b}';

test("the table of nodes gives a frozen node's reason", () => {
  for (const columns of [briefColumns([], 'wrap'), undefined])
    expect(new RecordTable(plainView, columns).lines([record])[1]).toContain(sentence);
});

test("the explanation gives a frozen node's reason once, also after a more urgent finding", () => {
  const why = (findings: readonly object[]) =>
    whyLines(GetHostResponse.create({ record: { ...record, findings: [...findings] } }), plainView);
  expect(why([frozen])).toEqual(['db-1 is well.', `It ${sentence}.`]);
  expect(why([{ severity: 'WARNING', cause: 'is silent' }, frozen])).toContain(`Also, it ${sentence}.`);
});

test('the status notes frozen nodes with a reason, and does not ask for an operator', () => {
  const group = { ...frozen, title: 'frozen', count: 2, identities: ['db-1', 'db-2'], first: frozen };
  const health = GetFleetHealthResponse.create({ nodes: { total: 2, well: 2 }, causes: [group] });
  const status = GetStatusResponse.create({ ready: true });
  expect(statusLines(status, plainView, { health }).join('\n')).toContain(
    '2 nodes frozen: db-1, db-2 (db-1: audit\\u{1b})',
  );
  expect(attentionOf(status, { health }, plainView).entries.filter(({ topic }) => topic === 'NODES')).toEqual(
    [],
  );
});
