// Resolves user and group names to numeric IDs.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { messageOf } from '../../../shared/errors.ts';

const lookupTimeoutMs = 5_000;
/** chown takes the next higher ID to mean "unchanged". */
const maxId = 2 ** 32 - 2;
/** The exit code of getent for a key that is not in the database. */
const notFound = 2;

/** Caches lookups, so an instance should serve one configuration. */
export class Accounts {
  readonly #ids = new Map<string, Promise<number>>();

  /**
   * Returns the ID for a name or a decimal ID. Uses getent, so that LDAP and other name services work.
   *
   * @throws Error if the name is unknown or the lookup fails
   */
  resolve(kind: 'user' | 'group', account: string): Promise<number> {
    const key = `${kind} ${account}`;
    return this.#ids.getOrInsertComputed(key, () => lookUp(kind, account));
  }
}

/** Returns true if the agent may give a file to this user or group. */
export function mayAssign(kind: 'user' | 'group', id: number): boolean {
  const ownIds = kind === 'user' ? [process.geteuid?.()] : (process.getgroups?.() ?? []);
  return process.geteuid?.() === 0 || ownIds.includes(id);
}

async function lookUp(kind: 'user' | 'group', account: string): Promise<number> {
  if (/^\d+$/.test(account)) {
    if (Number(account) > maxId) throw new Error(`${kind} ID ${account} is out of range`);
    return Number(account);
  }
  const subject = `${kind} ${JSON.stringify(account)}`;
  const database = kind === 'user' ? 'passwd' : 'group';
  const entry = await promisify(execFile)('getent', [database, account], { timeout: lookupTimeoutMs }).then(
    ({ stdout }) => stdout,
    (error: { code?: unknown }) => {
      if (error.code === notFound) return '';
      throw new Error(`cannot look up ${subject}: ${messageOf(error)}`);
    },
  );
  const [name, , id = ''] = entry.split(':');
  // getent also parses keys such as "0 " as IDs, and then returns an entry with another name.
  if (name?.toLowerCase() !== account.toLowerCase() || !/^\d+$/.test(id)) {
    throw new Error(`${subject} does not exist on this node`);
  }
  return Number(id);
}
