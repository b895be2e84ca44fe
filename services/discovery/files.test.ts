import { expect, test } from 'vitest';
import { loggerTo } from '../../shared/telemetry/logger.ts';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { discoverySchema } from './config.ts';
import { openFiles } from './files.ts';

test('logs an unusable targets file at startup, and rejects it only in a check', async () => {
  const lines: unknown[] = [];
  const write = (line: string) => lines.push(JSON.parse(line));
  const log = loggerTo({ write }, { service: 'discovery', site: 'lab', level: 'warn' });
  const config = discoverySchema.parse({ tls: { mode: 'insecure' }, targets: ['/inventory'] });
  const options = { clock: new FakeClock(), log, readText: async () => '[web]\nweb1:2222\n' };
  (await openFiles(config, options)).close();
  expect(lines).toMatchObject([{ level: 'error', event: 'targets_invalid' }]);
  await expect(openFiles(config, { ...options, strictTargets: true })).rejects.toMatchObject({
    problems: [{ path: 'targets[0]' }],
  });
});
