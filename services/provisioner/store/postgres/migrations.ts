// The PostgreSQL schema, as a list of migrations. A site's schema version is the number of migrations applied to it.

import { logSchema } from './log-schema.js';
import { ownershipSchema } from './ownership-schema.js';
import { recordsSchema } from './records-schema.js';

/**
 * Each migration is a list of statements that run in one transaction, with the site's schema as the search path.
 * After a release, add a migration instead of changing one.
 */
export const migrations: readonly (readonly string[])[] = [
  [
    ...logSchema,
    `create table pause (
       singleton boolean primary key default true check (singleton),
       since double precision not null,
       paused_by bytea not null,
       message bytea not null
     )`,
    ...ownershipSchema,
    ...recordsSchema,
  ],
];
