// Ties temporary PostgreSQL servers and connection pools to the lifetime of a test or a test file.

import { afterAll, beforeAll, onTestFinished } from 'vitest';
import type { MemberConfig } from '../../../services/provisioner/settings/cluster.ts';
import type { Database } from '../../../services/provisioner/state/store/postgres/database.ts';
import { openDatabase } from '../../../services/provisioner/state/store/postgres/open-database.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { PostgresServer } from './server.ts';

/** Starts one server for the enclosing file or suite. Call the result inside a test. */
export function sharedPostgres(): () => PostgresServer {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await PostgresServer.create();
  });
  afterAll(() => server?.[Symbol.asyncDispose]());
  return () => server;
}

/** Opens a site's database with its schema, until the test ends. */
export async function openTestDatabase(url: string, site = 'default'): Promise<Database> {
  const database = await openDatabase(new Secret(url), site);
  onTestFinished(() => database.close());
  return database;
}

/** Returns the settings of a member that uses the database at `url`. */
export function memberAt(url: string, over: Partial<MemberConfig> = {}): MemberConfig {
  return {
    url: new Secret(url),
    name: 'test',
    advertise: undefined,
    synchronousFailover: false,
    leaseMs: 3_000,
    ...over,
  };
}
