// Runs the ownership conformance suite against PostgreSQL, and tests which versions can share a cluster.

import { expect, onTestFinished, test } from 'vitest';
import type { Database } from '../../services/provisioner/state/store/postgres/database.ts';
import { PostgresOwnershipStore } from '../../services/provisioner/state/store/postgres/ownership.ts';
import { describeOwnershipStore } from '../support/ownership-store-suite.ts';
import { openTestDatabase, sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

describeOwnershipStore('the PostgreSQL ownership store', async () => {
  const db = await openTestDatabase((await postgres().createDatabase()).url);
  return {
    connect: async () => {
      const store = await PostgresOwnershipStore.open(db, 90_000);
      onTestFinished(() => store.close());
      return store;
    },
    advance: async (ms) => {
      const earlier = ['renewed_at', 'expires_at', 'steady_since'].map(
        (at) => `${at} = ${at} - $1::interval`,
      );
      await db.query(`update ${db.schema}.members set ${earlier.join()}`, [`${ms} ms`]);
    },
  };
});

const versions = ['0.1.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.10.0', '0.60.0', '1.0.0'];
const isOlder = (version: string) => versions.indexOf(version) < versions.indexOf('0.7.0');

/** Returns a function that sends the next heartbeat of a member. */
async function heartbeatsIn(db: Database) {
  const store = await PostgresOwnershipStore.open(db, 90_000);
  onTestFinished(() => store.close());
  let sequence = 0;
  return (name: string, version: string) => {
    const member = { name, instance: name, address: '', version, peerToken: '' };
    sequence += 1;
    return store.heartbeat({ member, state: 'ACTIVE', sequence, leaseMs: 90_000, claim: [], release: [] });
  };
}

test('never has a live member from before 0.7.0 beside a later one, whichever comes first', async () => {
  const db = await openTestDatabase((await postgres().createDatabase()).url);
  const beat = await heartbeatsIn(db);
  for (const [first, second] of versions.flatMap((a) => versions.map((b) => [a, b] as const))) {
    await db.query(`delete from ${db.schema}.members`);
    await beat('a', first);
    const isRefused = isOlder(first) !== isOlder(second);
    if (isRefused) {
      const step = isOlder(first) ? 'upgrade it to 0.7.0 first' : 'upgrade this member to 0.7.0 or later';
      await expect(beat('b', second)).rejects.toThrow(new RegExp(`member a runs version ${first}.*${step}`));
      await beat('a', first);
      await db.query(`update ${db.schema}.members set expires_at = now()`);
    }
    if (isRefused && !isOlder(first)) {
      await expect(beat('b', second)).rejects.toThrow(`member a runs version ${first}`);
      await db.query(`delete from ${db.schema}.members`);
      await beat('a', '0.6.0');
    }
    expect((await beat('b', second)).members).toHaveLength(2);
    if (isRefused) await expect(beat('a', first)).rejects.toThrow(`member b runs version ${second}`);
  }
});

/** Returns a database as 0.6.0 leaves it: without the trigger, and with a live member. */
async function withOlderMember() {
  const { name, url } = await postgres().createDatabase();
  const db = await openTestDatabase(url);
  await db.query(`drop function ${db.schema}.refuse_unsupported_members cascade`);
  const beat = await heartbeatsIn(db);
  await beat('a', '0.6.0');
  return { name, url, db, beat };
}

/** Adds a trigger that admits every member. With the default name, it stands for that of 0.7.0, which admits 0.6.0. */
async function addLenientTrigger(db: Database, functionName = 'refuse_older_members'): Promise<void> {
  const lenient = `${db.schema}.${functionName}()`;
  await db.query(`create function ${lenient} returns trigger language plpgsql as 'begin return new; end'`);
  await db.query(
    `create trigger refuse_older_members before insert on ${db.schema}.members for each row execute function ${lenient}`,
  );
}

test('replaces the rule of 0.7.0 only after the last member of 0.6.0 has stopped', async () => {
  const { url, db, beat } = await withOlderMember();
  await addLenientTrigger(db);
  await beat('b', '0.7.0');
  await expect(openTestDatabase(url)).rejects.toMatchObject({
    reason: 'CANNOT_START',
    message: expect.stringMatching(/member a runs version 0\.6\.0.*upgrade it to 0\.7\.0 first/),
  });
  await beat('a', '0.6.0');
  await beat('b', '0.7.0');

  await db.query(`update ${db.schema}.members set expires_at = now() where name = 'a'`);
  await openTestDatabase(url);
  await beat('c', '0.8.0');
  await beat('b', '0.7.0');
  await expect(beat('a', '0.6.0')).rejects.toThrow('upgrade this member');
  // A member of 0.7.0 looks for this name when it starts.
  const triggers = `select tgname from pg_trigger where tgrelid = '${db.schema}.members'::regclass`;
  expect(await db.query(triggers)).toEqual([{ tgname: 'refuse_older_members' }]);
});

test('keeps the rule of a later release', async () => {
  const { url, db, beat } = await withOlderMember();
  await addLenientTrigger(db, 'later_rule');
  await openTestDatabase(url);
  expect((await beat('b', '0.8.0')).members).toHaveLength(2);
});

test.each(['create', 'replace'])(
  'refuses to start beside an older member if its role cannot %s the trigger',
  async (action) => {
    const { name, url, db } = await withOlderMember();
    if (action === 'replace') await addLenientTrigger(db);
    const role = `plain_${name}`;
    await postgres().sql(
      name,
      `create role ${role} login password 'plain' noinherit in role slipway;
       grant usage on schema ${db.schema} to ${role};
       grant select, insert, update, delete on all tables in schema ${db.schema} to ${role}`,
    );
    const asPlain = Object.assign(new URL(url), { username: role, password: 'plain' }).href;
    await expect(openTestDatabase(asPlain)).rejects.toThrow('member a runs version 0.6.0');
    await db.query(`update ${db.schema}.members set expires_at = now()`);
    await expect(openTestDatabase(asPlain)).resolves.toBeDefined();
  },
);

test('stops waiting to create the trigger if a writer holds the table, so that heartbeats continue', async () => {
  const { url, db } = await withOlderMember();
  await db.transaction(async (writer) => {
    await writer.query(`update ${db.schema}.members set expires_at = now()`);
    await expect(openTestDatabase(url)).rejects.toThrow('lock timeout');
  });
  await expect(openTestDatabase(url)).resolves.toBeDefined();
});
