import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { DatabaseError } from '../state/store/postgres/database.ts';
import { waitForDatabase } from './wait-for-database.ts';

function openAfter(code: string | undefined, message: string): Promise<string> {
  const error = new StartError('cannot join', { cause: new DatabaseError(message, code) });
  const open = vi.fn().mockRejectedValueOnce(error).mockResolvedValue('open');
  const log = loggerTo({ write: () => {} }, { service: 'test', site: '', level: 'warn' });
  const config = { site: 'lab', monitor_host: '', monitor_port: 0 };
  return waitForDatabase(open, config, { clock: systemClock, log });
}

it.concurrent.each([
  ['25006', 'cannot execute UPDATE in a read-only transaction'],
  ['40P01', 'deadlock detected'],
  ['53100', 'could not extend file'],
  ['55P03', 'canceling statement due to lock timeout'],
  ['08P01', 'no more connections allowed (max_client_conn)'],
  [undefined, 'log_head is empty; a restore may be in progress'],
])('waits after %s %s', async (code, message) => {
  expect(await openAfter(code, message)).toBe('open');
});

it.each([
  ['28P01', 'password authentication failed'],
  ['42501', 'permission denied'],
  ['08P01', 'SASL authentication failed'],
  ['08P01', 'no such database: x'],
])('gives up after %s %s', async (code, message) => {
  await expect(openAfter(code, message)).rejects.toThrow(StartError);
});
