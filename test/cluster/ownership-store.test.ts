// Runs the ownership conformance suite against PostgreSQL.

import { expect, onTestFinished, test } from 'vitest';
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

const versions = ['0.1.0', '0.5.0', '0.6.0', '0.7.0', '0.10.0', '1.0.0'];
const isOlder = (version: string) => versions.indexOf(version) < versions.indexOf('0.6.0');
const isNewer = (version: string) => versions.indexOf(version) > versions.indexOf('0.6.0');

test('never has live members from both before and after 0.6.0, whichever comes first', async () => {
  const db = await openTestDatabase((await postgres().createDatabase()).url);
  const store = await PostgresOwnershipStore.open(db, 90_000);
  onTestFinished(() => store.close());
  const beat = (name: string, version: string, sequence = 1) => {
    const member = { name, instance: name, address: '', version, peerToken: '' };
    return store.heartbeat({ member, state: 'ACTIVE', sequence, leaseMs: 90_000, claim: [], release: [] });
  };
  for (const [first, second] of versions.flatMap((a) => versions.map((b) => [a, b] as const))) {
    await db.query(`delete from ${db.schema}.members`);
    await beat('a', first);
    const isRefused = [first, second].some(isOlder) && [first, second].some(isNewer);
    if (isRefused) {
      await expect(beat('b', second)).rejects.toThrow(`member a runs version ${first}`);
      await beat('a', first, 2);
      await db.query(`update ${db.schema}.members set expires_at = now()`);
    }
    if (isRefused && isNewer(first)) {
      await expect(beat('b', second)).rejects.toThrow(`member a runs version ${first}`);
      await db.query(`delete from ${db.schema}.members`);
      await beat('a', '0.6.0');
    }
    expect((await beat('b', second)).members).toHaveLength(2);
    if (isRefused) await expect(beat('a', first, 3)).rejects.toThrow(`member b runs version ${second}`);
  }
});

/** Returns a database as 0.5.0 leaves it: without the trigger, and with a live member. */
async function withOlderMember() {
  const { name, url } = await postgres().createDatabase();
  const db = await openTestDatabase(url);
  await db.query(`drop function ${db.schema}.refuse_older_members cascade`);
  await db.query(
    `insert into ${db.schema}.members values ('a', 'a', '', '0.5.0', '', 'ACTIVE', 1, now(), now() + '1 hour', now())`,
  );
  return { name, url, db };
}

test('refuses to start beside an older member if its role cannot create the trigger', async () => {
  const { name, url, db } = await withOlderMember();
  const role = `plain_${name}`;
  await postgres().sql(
    name,
    `create role ${role} login password 'plain' noinherit in role slipway;
     grant usage on schema ${db.schema} to ${role};
     grant select, insert, update, delete on all tables in schema ${db.schema} to ${role}`,
  );
  const asPlain = Object.assign(new URL(url), { username: role, password: 'plain' }).href;
  await expect(openTestDatabase(asPlain)).rejects.toThrow('member a runs version 0.5.0');
  await db.query(`update ${db.schema}.members set expires_at = now()`);
  await expect(openTestDatabase(asPlain)).resolves.toBeDefined();
});

test('stops waiting to create the trigger if a writer holds the table, so that heartbeats continue', async () => {
  const { url, db } = await withOlderMember();
  await db.transaction(async (writer) => {
    await writer.query(`update ${db.schema}.members set sequence = 2`);
    await expect(openTestDatabase(url)).rejects.toThrow('lock timeout');
  });
  await expect(openTestDatabase(url)).resolves.toBeDefined();
});
