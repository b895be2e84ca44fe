// Damages each file of a single provisioner's data_dir in four ways, while it runs and while it is stopped, and checks
// that nothing is lost or that the site reports the file.
//
// Two cases are stated limits, and have no cell: a flip after which an event of 0.7.0 still decodes, and a whole directory that
// goes back at once.

import { mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import type { Client, GapEvent, SlipwayEvent } from '../../client/index.ts';
import {
  eventually,
  type Provisioner,
  prepareUsedSite,
  SiteCopy,
  type UsedSite,
} from '../support/store-fault-site.ts';

const damages = ['deleted', 'shortened', 'older', 'flipped'] as const;
type Damage = (typeof damages)[number];

type Result =
  /** Nothing is lost, and the site has no problem with its store. */
  | 'NO_PROBLEM'
  /** Nothing is lost. The site need not report the file. */
  | 'KEPT'
  /** Nothing is lost, and STORE_DAMAGED names the file. */
  | 'REPAIRED'
  /** Nothing is lost, and STORE_UNWRITABLE names the file until the restart. */
  | 'UNWRITABLE'
  /** One event becomes a gap, and STORE_DAMAGED names the file. */
  | 'GAP'
  /** STORE_UNWRITABLE names the file until the restart. STORE_DAMAGED then does, and the site counts as restored. */
  | 'RESTORED'
  /** The start fails with a message that names the file. */
  | 'REFUSED';

/** The results, in the order of {@link damages}. */
type Row = readonly [deleted: Result, shortened: Result, older: Result, flipped: Result];

const table: Readonly<Record<string, Readonly<Record<'running' | 'stopped', Row>>>> = {
  'events/data.mdb': {
    running: ['RESTORED', 'RESTORED', 'RESTORED', 'GAP'],
    stopped: ['RESTORED', 'RESTORED', 'RESTORED', 'GAP'],
  },
  'events/lock.mdb': {
    running: ['UNWRITABLE', 'KEPT', 'KEPT', 'KEPT'],
    stopped: ['KEPT', 'KEPT', 'KEPT', 'KEPT'],
  },
  'events.head': {
    running: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
    stopped: ['NO_PROBLEM', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
  },
  'keyed.journal': {
    running: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
    stopped: ['REFUSED', 'REFUSED', 'REFUSED', 'REFUSED'],
  },
  'nodes.journal': {
    running: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
    stopped: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
  },
  'paused.json': {
    running: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
    stopped: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
  },
  'webhooks.json': {
    running: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
    stopped: ['REPAIRED', 'REPAIRED', 'REPAIRED', 'REPAIRED'],
  },
  'restore.id': {
    running: ['KEPT', 'KEPT', 'KEPT', 'KEPT'],
    stopped: ['KEPT', 'KEPT', 'KEPT', 'KEPT'],
  },
};

/** The name of a secret, by which a flip finds its event in the log's file. */
const marker = 'marker_of_the_damage';

const parent = mkdtempSync(join(tmpdir(), 'slipway-store-faults-'));
afterAll(() => rmSync(parent, { recursive: true, force: true }));
// Each start checks the log in a child process, which would otherwise compile its sources again.
vi.stubEnv('NODE_COMPILE_CACHE', join(parent, 'compile-cache'));
let used: UsedSite;

// The other tests copy the site that this one prepares.
test('the table has every file of a data_dir in which every feature was used', async () => {
  used = await prepareUsedSite(parent);
  await using site = await SiteCopy.of(used.site, parent);
  {
    await using provisioner = await site.start();
    await makeChanges(site, provisioner.client);
  }
  const files = readdirSync(site.dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(site.dataDir, join(entry.parentPath, entry.name)));
  expect(files.sort()).toEqual(Object.keys(table).sort());
});

for (const [file, rows] of Object.entries(table)) {
  for (const when of ['running', 'stopped'] as const) {
    for (const [column, damage] of damages.entries()) {
      const cell = { file, damage, isRunning: when === 'running', result: rows[when][column] as Result };
      const tags = damage === 'shortened' && when === 'stopped' ? [] : ['extended'];
      test.concurrent(`${file} ${damage} while ${when}: ${cell.result}`, { tags }, () => checkCell(cell));
    }
  }
}

interface Cell {
  readonly file: string;
  readonly damage: Damage;
  readonly isRunning: boolean;
  readonly result: Result;
}

async function checkCell(cell: Cell): Promise<void> {
  const { file, damage, isRunning, result } = cell;
  await using site = await SiteCopy.of(used.site, parent);
  const path = join(site.dataDir, file);
  await using firstRun = new AsyncDisposableStack();
  // Damage to a mapped file can crash the process.
  const first = firstRun.use(await (isRunning && file.startsWith('events/') ? site.spawn() : site.start()));
  // The mark belongs to one folder, so its older copy must come from this site.
  const olderPath = file === 'events.head' ? path : join(used.olderDataDir, file);
  const older = await eventually(() => readFileSync(olderPath));
  const { events, backlog } = await makeChanges(site, first.client);
  const state = await stateOf(first.client);
  expect(await storeProblems(first.client)).toEqual([]);

  if (!isRunning) await firstRun.disposeAsync();
  if (damage === 'older') await eventually(() => expect(readFileSync(path).equals(older)).toBe(false));
  applyDamage(cell, path, older);
  if (isRunning) {
    await expectReportWhileRunning(cell, first);
    // A change that is acknowledged after the damage must last too.
    const later = await first.client.setSecret('written_later', 'value').catch(() => undefined);
    if (result === 'REPAIRED') expect(later).toBeDefined();
    if (later !== undefined) state.secrets.push('written_later');
    await firstRun.disposeAsync();
  }

  if (result === 'REFUSED') {
    const startAndStop = async () => (await site.start())[Symbol.asyncDispose]();
    await expect(startAndStop()).rejects.toThrow(file);
    return;
  }
  site.isReceiving = true;
  await using second = await site.start();
  // Only the pause file has the pause's message.
  const pause = file === 'paused.json' && !isRunning ? { paused: true } : state.pause;
  expect(await stateOf(second.client)).toMatchObject({ ...state, pause });
  await expectEventsOrGap(result, second.client, events);
  await expectDelivery(result, site, backlog);
  await expectReportAfterStart(cell, second.client);
}

/** Revokes a token, sets a secret and pauses. Returns all events, and those that the webhook has yet to deliver. */
async function makeChanges(site: SiteCopy, client: Client) {
  await client.issueToken();
  const tokens = await Array.fromAsync(client.tokens());
  await client.revokeTokens(tokens.map(({ fingerprint }) => fingerprint));
  await eventually(() => expect(site.received.map(({ type }) => type)).toContain('slipway.token_revoked'));
  site.isReceiving = false;
  await client.setSecret(marker, 'value');
  await client.pause('the current pause');
  return await eventually(async () => {
    const events = (await Array.fromAsync(client.listEvents())).filter((event) => event.type !== 'GAP');
    const backlog = events.slice(events.findIndex(isMarked));
    expect(backlog.map(({ type }) => type)).toEqual(expect.arrayContaining(['SECRET_SET', 'PAUSED']));
    return { events, backlog };
  });
}

function isMarked(event: SlipwayEvent): boolean {
  return JSON.stringify(event).includes(marker);
}

/** Changes the file in place, as `truncate` and `cp` do. */
function applyDamage({ file, damage }: Cell, path: string, older: Buffer): void {
  const bytes = readFileSync(path);
  // LMDB's files and events.head end with unused space.
  const middle = bytes.findLastIndex((byte) => byte > 0x20) >> 1;
  switch (damage) {
    case 'deleted':
      rmSync(path);
      break;
    case 'shortened':
      truncateSync(path, middle);
      break;
    case 'older':
      writeFileSync(path, older);
      break;
    case 'flipped':
      writeFileSync(path, flip(file, bytes, middle), { flag: 'r+' });
      break;
  }
}

function flip(file: string, bytes: Buffer, middle: number): Buffer {
  const text = bytes.toString('latin1');
  if (file === 'events/data.mdb') {
    // The name's length then exceeds its event. Only one of the pages that have the event is in use.
    const lengths = text.matchAll(new RegExp(`${String.fromCharCode(marker.length)}${marker}`, 'g'));
    for (const { index } of lengths) bytes.writeUInt8(marker.length ^ 0x40, index);
    return bytes;
  }
  // A position in the log that grows is the worst case, because the file still parses.
  const isPosition = file === 'events.head' || file === 'webhooks.json';
  const index = isPosition ? text.search(/(?<="(last|sequence)":)\d/) : middle;
  const byte = bytes.readUInt8(index);
  // This sets the lowest bit that is clear.
  bytes.writeUInt8(byte === 0xff ? 0xfe : byte | (byte + 1), index);
  return bytes;
}

/** Returns the acknowledged state, apart from the events. */
async function stateOf(client: Client) {
  const { pause } = await client.status();
  return {
    pause,
    tokens: await Array.fromAsync(client.tokens()),
    secrets: await Array.fromAsync(client.secrets(), ({ name }) => name),
    bindings: await Array.fromAsync(client.identities()),
    nodes: await Array.fromAsync(client.nodes(), ({ identity, state, confirmedRunId }) => ({
      identity,
      state,
      confirmedRunId,
    })),
  };
}

async function storeProblems(client: Client) {
  const problems = (await client.status()).siteProblems?.problems ?? [];
  return problems.filter(({ kind }) => kind.startsWith('STORE_') || kind === 'ENROLMENT_CLOSED');
}

function damagedProblem(file: string): unknown {
  const message = expect.stringContaining(file);
  return expect.objectContaining({ kind: 'STORE_DAMAGED', subject: file, message });
}

async function expectReportWhileRunning({ file, result }: Cell, provisioner: Provisioner): Promise<void> {
  const { client } = provisioner;
  if (result === 'REPAIRED')
    await eventually(async () => expect(await storeProblems(client)).toEqual([damagedProblem(file)]));
  if (result !== 'UNWRITABLE' && result !== 'RESTORED') return;
  const unwritable = { kind: 'STORE_UNWRITABLE', message: expect.stringContaining(file) };
  await eventually(async () => {
    // After a crash, the next start reports the loss.
    if (result === 'RESTORED' && provisioner.hasCrashed()) return;
    expect(await storeProblems(client)).toContainEqual(expect.objectContaining(unwritable));
  });
}

async function expectReportAfterStart({ file, result, isRunning }: Cell, client: Client): Promise<void> {
  const isReported = result === 'GAP' || result === 'RESTORED' || (result === 'REPAIRED' && !isRunning);
  if (isReported)
    await eventually(async () => expect(await storeProblems(client)).toContainEqual(damagedProblem(file)));
  const problems = await storeProblems(client);
  if (result === 'NO_PROBLEM') expect(problems).toEqual([]);
  const others = problems.filter(({ kind, subject }) => kind !== 'STORE_DAMAGED' || subject !== file);
  const closed = expect.objectContaining({ kind: 'ENROLMENT_CLOSED' });
  expect(others).toEqual(result === 'RESTORED' ? [closed] : []);
}

/** Returns the ID of each event that a reader must get, or the gap in its place. */
function expectedItems(result: Result, events: readonly SlipwayEvent[]): string[] {
  if (result === 'RESTORED') return ['LOG_REPLACED'];
  return events.map((event) =>
    result === 'GAP' && isMarked(event) ? `WRITE_FAILED ${event.sequence}-${event.sequence}` : event.id,
  );
}

function describeGap({ reason, first, last }: Partial<Record<keyof GapEvent, unknown>>): string {
  const name = String(reason).replace('GAP_REASON_', '');
  return name === 'LOG_REPLACED' ? name : `${name} ${first}-${last}`;
}

/** Resumes a subscriber that has handled only the first event. */
async function expectEventsOrGap(result: Result, client: Client, events: SlipwayEvent[]): Promise<void> {
  const expected = expectedItems(result, events.slice(1));
  const items: string[] = [];
  for await (const item of client.events({
    position: events[0]?.position,
    signal: AbortSignal.timeout(60_000),
  })) {
    items.push(item.type === 'GAP' ? describeGap(item) : item.id);
    if (items.length === expected.length) break;
  }
  expect(items).toEqual(expected);
}

async function expectDelivery(result: Result, site: SiteCopy, backlog: SlipwayEvent[]): Promise<void> {
  await eventually(() => {
    const items = site.received.map(({ id, data: { gap } }) => (gap ? describeGap(gap) : id));
    expect(items).toEqual(expect.arrayContaining(expectedItems(result, backlog)));
  });
}
