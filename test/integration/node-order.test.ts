// Tests sorting and CSV from the CLI and the client to the real handler.

import { expect, onTestFinished, test } from 'vitest';
import { csvHeader } from '../../cli/presentation/fleet/csv.ts';
import { connect } from '../../client/index.ts';
import { getFleetTotals, listNodeRecords } from '../../services/provisioner/api/node-records.ts';
import { MemoryRecordStore } from '../../services/provisioner/state/store/local/memory-record-store.ts';
import {
  type GetFleetTotalsRequest,
  ListNodeRecordsRequest,
  NodeOrder,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { encodePageToken } from '../../shared/grpc/pages.ts';
import { sourcesOf } from '../support/diagnosis.ts';
import { answering, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { nodeRecord } from '../support/node-records.ts';

/** More than a page. The last name has the earliest time. */
const names = Array.from({ length: 1_001 }, (_, index) => `n${1_000 + index}`);

async function site() {
  const store = new MemoryRecordStore();
  const records = names.map((name, index) => nodeRecord(name, { stateSince: 9_000 - index }));
  await store.write({ records, position: { logId: '', sequence: 0 }, partitions: [] });
  const list = (request: Partial<ListNodeRecordsRequest>) =>
    listNodeRecords(sourcesOf(store), {
      ...ListNodeRecordsRequest.create(),
      ...request,
    });
  const { address } = await startFakeServices({
    fleet: {
      listNodeRecords: answering(list).handler,
      getFleetTotals: answering((request: GetFleetTotalsRequest) => getFleetTotals(sourcesOf(store), request))
        .handler,
    },
  });
  const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address };
  const client = connect({ env });
  onTestFinished(() => client.close());
  return { client, list, run: (line: string) => slipway(line.split(' '), { env }) };
}

const namesIn = ({ out }: { readonly out: string }) => out.match(/\bn\d{4}\b/g);

test('sorts all pages', async () => {
  const { run, client } = await site();
  expect(namesIn(await run('fleet --sort since'))).toEqual(names.toReversed());
  const { records } = JSON.parse((await run('fleet --reverse --json --limit 2')).out);
  expect(records).toMatchObject([{ identity: 'n2000' }, { identity: 'n1999' }]);
  expect(namesIn(await run('fleet --sort profile --reverse'))).toEqual(names);
  expect((await client.nodes({}, { order: 'STATE_SINCE' }).next()).value?.identity).toBe('n2000');
});

test('prints all pages as CSV under one header', async () => {
  const { run } = await site();
  const printed = await run('fleet --csv --sort since');
  expect(namesIn(printed)).toEqual(names.toReversed());
  expect(printed.out.split(csvHeader)).toEqual(['', expect.any(String)]);
  for (const flags of ['--state failed', '--limit 0'])
    expect(await run(`fleet --csv ${flags}`)).toEqual({ code: 0, out: csvHeader, err: '' });
  for (const flag of ['--json', '--watch'])
    expect(await run(`fleet --csv ${flag}`)).toMatchObject({ code: 2, err: expect.stringContaining(flag) });
});

test('rejects an unknown order', async () => {
  const { run, client, list } = await site();
  expect(await run('fleet --sort size')).toMatchObject({ code: 2, err: expect.stringContaining('expires') });
  await expect(client.nodes({}, { order: 'SIZE' } as object).next()).rejects.toThrow('order must be one of');
  await expect(list({ order: 99 as NodeOrder })).rejects.toMatchObject({ reason: 'ARGUMENT_INVALID' });
});

test('rejects a page token of another order, and a damaged one', async () => {
  const { list } = await site();
  const rejected = { reason: 'ARGUMENT_INVALID', message: expect.stringMatching(/^page_token/) };
  const orders = [{}, { descending: true }, { order: NodeOrder.STATE }, { order: NodeOrder.REASON }];
  for (const order of orders) {
    const { nextPageToken: pageToken } = await list(order);
    expect((await list({ ...order, pageToken })).records).toHaveLength(100);
    for (const other of orders.filter((each) => each !== order))
      await expect(list({ ...other, pageToken })).rejects.toMatchObject(rejected);
  }
  for (const text of ['[', '["state",false,1,"a"]', '["state",false,"\\u0000","a"]'])
    await expect(list({ order: NodeOrder.STATE, pageToken: encodePageToken(text) })).rejects.toMatchObject(
      rejected,
    );
});
