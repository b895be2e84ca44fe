// Tests that the log gets one gap for each process that ends without leaving the cluster.

import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import type { Stores } from '../../services/provisioner/startup/stores.ts';
import { numbers } from '../support/harnesses/event-log-harness.ts';
import { memberAt, sharedPostgres } from '../support/postgres/fixture.ts';
import { commit, openTestStores } from '../support/store-suite.ts';

const postgres = sharedPostgres();

async function setUp() {
  const { name: database, url } = await postgres().createDatabase();
  const sql = (text: string) => postgres().sql(database, text);
  const start = async (name: string) => {
    const stores = await openTestStores({ member: memberAt(url) });
    const member = { name, instance: randomUUID(), address: '', version: '', peerToken: '' };
    let sequence = 0;
    const heartbeat = { member, state: 'ACTIVE', leaseMs: 600_000, claim: [], release: [] } as const;
    const beat = () => stores.ownership.heartbeat({ ...heartbeat, sequence: ++sequence });
    await beat();
    return { ...stores, beat, leave: () => stores.ownership.leave(member) };
  };
  /** Lets a lease expire, and allows every member to revoke it. */
  const expire = (name: string, ago = '1 s') =>
    sql(`update slipway_lab.members set steady_since = now() - interval '1 day';
         update slipway_lab.members set expires_at = now() - interval '${ago}' where name = '${name}'`);
  return { sql, start, expire };
}

/** Waits for the gaps, and checks that the next event follows them directly. */
async function expectGaps({ events }: Stores, gaps: string[]): Promise<void> {
  await expect.poll(() => events.last).toBe(gaps.length);
  await commit(events, ['next']);
  expect(numbers(await events.read(0, 10))).toEqual([...gaps, String(gaps.length + 1)]);
}

it('writes one gap for each silence, however many members notice it', async () => {
  const { start, expire } = await setUp();
  const [a, b, c] = [await start('a'), await start('b'), await start('c')];
  for (const _ of [1, 2]) {
    await expire('a');
    await Promise.all([b.beat(), c.beat()]);
    await b.beat();
    await a.beat();
  }
  await expectGaps(b, ['WRITE_FAILED 1-1', 'WRITE_FAILED 2-2']);
});

it('writes a gap when a process replaces a crashed one that nobody had marked as down', async () => {
  const { start, expire } = await setUp();
  await start('a');
  await expire('a');
  await expectGaps(await start('a'), ['WRITE_FAILED 1-1']);
});

it('writes a gap for a member that crashed long ago', async () => {
  const { start, expire } = await setUp();
  const [, b] = [await start('a'), await start('b')];
  await expire('a', '2 hours');
  expect((await b.beat()).members.map(({ state }) => state)).toEqual(['DOWN', 'ACTIVE']);
  await expectGaps(b, ['WRITE_FAILED 1-1']);
});

it('writes no gap for a member that leaves, or whose name another process asks for', async () => {
  const { start } = await setUp();
  const [a, b] = [await start('a'), await start('b')];
  await start('a');
  await a.leave();
  await Promise.all([start('a'), b.beat()]);
  await expectGaps(b, []);
});

it('writes the gap later if the log cannot be written', async () => {
  const { sql, start, expire } = await setUp();
  await start('a');
  await expire('a');
  await sql('revoke insert on slipway_lab.events from slipway');
  const successor = await start('a');
  await expect(commit(successor.events, ['first'])).rejects.toThrow('permission denied');
  await sql('grant insert on slipway_lab.events to slipway');
  await expect.poll(() => successor.beat().then(() => successor.events.last)).toBe(2);
  expect((await successor.events.read(0, 10)).map(({ kind }) => kind).sort()).toEqual(['EVENT', 'GAP']);
});

it.each([true, false])(
  'writes a pending gap on close, or counts it as unwritten (writable: %s)',
  async (isWritable) => {
    const { sql, start, expire } = await setUp();
    await start('a');
    await expire('a');
    await sql('revoke insert on slipway_lab.events from slipway');
    const successor = await start('a');
    await successor.beat();
    if (isWritable) await sql('grant insert on slipway_lab.events to slipway');
    await successor.close();
    expect(successor.events.hasUnwritten).toBe(!isWritable);
    expect((await sql('select 1 from slipway_lab.events')).length > 0).toBe(isWritable);
  },
);
