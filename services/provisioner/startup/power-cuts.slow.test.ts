// Cuts the power to the embedded stores while they open, write, compact and close. FC_SEED selects other cuts.

import { expect, test } from 'vitest';
import type { Random } from '../../../shared/async/random.ts';
import { seeded } from '../../../test/support/mutations.ts';
import { nodeRecord } from '../../../test/support/node-records.ts';
import { between, seededRandom } from '../../../test/support/seeded-random.ts';
import { commit, openTestStores } from '../../../test/support/store-suite.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { type DiskImage, putBack, VolatileDisk } from '../../../test/support/volatile-disk.ts';
import { allPartitions } from '../model/partition.ts';
import { newCursor } from '../model/webhook.ts';
import type { Stores } from './stores.ts';

/** Each cut comes at a sync of this file or in this phase, or a few syncs later. A journal's `.new` is its compaction. */
const moments = [
  'keyed.journal',
  'OPENING',
  'nodes.journal',
  'keyed.journal.new',
  'paused.json.new',
  'CLOSING',
  'nodes.journal.new',
  'webhooks.json.new',
  'events.head',
  '.',
];
const rounds = 2;

type Phase = 'OPENING' | 'SERVING' | 'CLOSING' | 'CLOSED';

/** The values that each item may have: the acknowledged one, and that of a write in progress. Undefined means absent. */
type Allowed = Map<string, readonly unknown[]>;

interface Cut {
  readonly image: DiskImage;
  readonly allowed: Allowed;
  readonly phase: Phase;
}

/** Each write stores a new serial number. */
let serial = 0;

/** Returns a function for each kind of write. They can run at the same time. */
async function writersOf(stores: Stores, allowed: Allowed, random: Random): Promise<(() => Promise<void>)[]> {
  const { keyed, records, pause, webhooks, events } = stores;
  const { logId } = events;
  const { epoch } = await webhooks.claim('cmdb', newCursor(logId, 0));
  const upTo = (max: number) => Math.ceil(random() * max);
  async function track(items: readonly string[], value: unknown, write: () => Promise<unknown>) {
    for (const item of items) allowed.set(item, [...(allowed.get(item) ?? [undefined]), value]);
    await write();
    for (const item of items) allowed.set(item, [value]);
  }
  return [
    async () => {
      const key = `secret-${upTo(5)}`;
      const ifVersion = (await keyed.get('secrets', key))?.version ?? null;
      if (ifVersion !== null && random() < 0.2)
        return track([key], undefined, () => keyed.delete('secrets', key, ifVersion));
      const value = { serial: ++serial, padding: 'x'.repeat(upTo(40_000)) };
      await track([key], value.serial, () => keyed.put('secrets', key, value, { ifVersion }));
    },
    () => {
      const updatedAt = ++serial;
      const names = Array.from({ length: upTo(300) }, (_, index) => `node-${index}`);
      const batch = {
        records: names.map((name) => nodeRecord(name, { updatedAt })),
        position: { logId, sequence: events.last },
        partitions: allPartitions,
      };
      return track(names, updatedAt, () => records.write(batch));
    },
    async () => {
      if (await pause.load()) return track(['pause'], undefined, () => pause.clear());
      const since = ++serial;
      await track(['pause'], since, () => pause.save({ since, by: 'ann', message: '' }));
    },
    () => {
      const cursor = newCursor(logId, events.last);
      return track(['cursor'], cursor.sequence, () => webhooks.save('cmdb', { epoch, cursor }));
    },
    () => {
      const names = Array.from({ length: upTo(3) }, () => `event-${++serial}`);
      return track(names, true, () => commit(events, names));
    },
  ];
}

/** Returns the value of each item that the stores have. */
async function contentsOf({
  keyed,
  records,
  pause,
  webhooks,
  events,
}: Stores): Promise<Map<string, unknown>> {
  const contents = new Map<string, unknown>();
  for (const { key, value } of await keyed.list('secrets', '', 100))
    contents.set(key, (value as { serial: number }).serial);
  for (const { identity, updatedAt } of (await records.load(allPartitions)).records)
    contents.set(identity, updatedAt);
  contents.set('pause', (await pause.load())?.since);
  contents.set('cursor', (await webhooks.list()).get('cmdb')?.sequence);
  for (const item of await events.read(0, events.last))
    if (item.kind === 'EVENT') contents.set(item.header.identity, true);
  return contents;
}

/** Checks a start after a cut, and returns what it has read, which a later cut must not undo either. */
async function expectIntact(stores: Stores, allowed: Allowed, where: string): Promise<Allowed> {
  expect(stores.checks.damage.list(), where).toEqual([]);
  const contents = await contentsOf(stores);
  const lost = [...allowed].filter(([item, values]) => !values.includes(contents.get(item)));
  expect(lost, where).toEqual([]);
  return new Map(allowed.keys().map((item) => [item, [contents.get(item)]]));
}

test('a power cut loses no acknowledged write, leaves a gap, and counts as neither damage nor a restore', async () => {
  const random = seededRandom(seeded.seed);
  const dataDir = temporaryDirectory();
  const created = await openTestStores({ dataDir });
  const { logId } = created.events;
  await created.webhooks.create(['cmdb'], newCursor(logId, 0));
  await created.close();
  let allowed: Allowed = new Map([['cursor', [0]]]);
  let where = 'at the first start';
  /** Set if the log must end with a gap, which must come after this sequence number. */
  let gapAfter: number | undefined;

  // The last start only checks the cut before it.
  for (const [index, moment] of [...Array(rounds).fill(moments).flat(), 'CLOSED'].entries()) {
    using disk = await VolatileDisk.observe(dataDir, random);
    let phase: Phase = 'OPENING';
    let cut: Cut | undefined;
    const cutNow = (): Cut => ({ image: disk.cut(), allowed: new Map(allowed), phase });
    let isDue = false;
    let delay = index < moments.length ? 0 : Math.floor(random() ** 2 * 12);
    disk.onSync = (name) => {
      isDue ||= moment === phase || (moment === name && phase === 'SERVING');
      if (isDue && delay-- === 0) cut = cutNow();
    };

    const stores = await openTestStores({ dataDir }).catch((cause: unknown) => {
      throw new Error(`the stores do not open ${where}`, { cause });
    });
    const { events } = stores;
    await events.flush();
    expect(events.logId, where).toBe(logId);
    allowed = await expectIntact(stores, allowed, where);
    const lastAtStart = events.last;
    if (gapAfter !== undefined) {
      expect(lastAtStart, where).toBeGreaterThan(gapAfter);
      expect(await events.read(lastAtStart - 1, 1), where).toMatchObject([{ reason: 'WRITE_FAILED' }]);
    }

    phase = 'SERVING';
    const maxWrites = moment.startsWith('CLOS') ? between(random, 1, 10) : 200;
    const repeat = async (write: () => Promise<void>) => {
      for (let count = 0; count < maxWrites && cut === undefined; count++) await write();
    };
    await Promise.all((await writersOf(stores, allowed, random)).map(repeat));
    phase = 'CLOSING';
    await stores.close();
    phase = 'CLOSED';
    expect(isDue || moment === 'CLOSED', `the workload reaches ${moment}`).toBe(true);

    cut ??= cutNow();
    putBack(dataDir, cut.image);
    allowed = cut.allowed;
    where = `after cut ${index} of seed ${seeded.seed}, at ${moment} while ${cut.phase}`;
    // A start that was cut still owes the gap of the cut before it. A stop writes all events first, so it owes none.
    if (cut.phase !== 'OPENING') gapAfter = cut.phase === 'SERVING' ? lastAtStart : undefined;
  }
});
