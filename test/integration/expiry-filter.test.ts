// Tests the expiry filter from the CLI and the client to the real handlers.

import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../client/index.ts';
import { getFleetTotals, listNodeRecords } from '../../services/provisioner/api/node-records.ts';
import { MemoryRecordStore } from '../../services/provisioner/state/store/local/memory-record-store.ts';
import type {
  GetFleetTotalsRequest,
  ListNodeRecordsRequest,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { sourcesOf } from '../support/diagnosis.ts';
import { answering, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { nodeRecord } from '../support/node-records.ts';

const inDays = (days: number) => Date.now() + days * 86_400_000;

async function site() {
  const store = new MemoryRecordStore();
  const records = Object.entries({ expired: -1, later: 31, soon: 29 }).map(([name, days]) =>
    nodeRecord(name, { state: 'CONFIRMED', credentialExpiresAt: inDays(days) }),
  );
  await store.write({ records, position: { logId: '', sequence: 0 }, partitions: [] });
  const { address } = await startFakeServices({
    fleet: {
      listNodeRecords: answering((request: ListNodeRecordsRequest) =>
        listNodeRecords(sourcesOf(store), request),
      ).handler,
      getFleetTotals: answering((request: GetFleetTotalsRequest) => getFleetTotals(sourcesOf(store), request))
        .handler,
    },
  });
  const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address };
  const client = connect({ env });
  onTestFinished(() => client.close());
  return { client, run: (line: string) => slipway(line.split(' '), { env }) };
}

test('selects expired and expiring credentials', async () => {
  const { run, client } = await site();
  expect(JSON.parse((await run('fleet --expires-within 30d --json')).out)).toMatchObject({
    totals: { total: 2 },
    records: [{ identity: 'expired' }, { identity: 'soon' }],
  });
  expect((await run('fleet --expires-within 0s')).out).toMatch(/^1 node:.* EXPIRES .* expired/s);
  expect((await run('restart --expires-within 30d --dry-run')).out).toContain('Selected 2 nodes');
  expect((await client.totals({ expiresBy: new Date(inDays(30)) })).total).toBe(2);
});

test('rejects an invalid time', async () => {
  const { run, client } = await site();
  for (const text of ['30', '-1d', '999y'])
    expect((await run(`fleet --expires-within=${text}`)).code).toBe(2);
  for (const expiresBy of [new Date(Number.NaN), '30d'])
    await expect(client.totals({ expiresBy } as object)).rejects.toThrow('expiresBy must be of type Date');
});
