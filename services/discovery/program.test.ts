import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { discoverySchema } from './config.ts';
import { openFilesNeeded } from './program.ts';

const needed = (settings = {}) =>
  openFilesNeeded(discoverySchema.parse({ tls: { mode: 'insecure' }, ...settings }));

test.each(['max_streams', 'max_keep_open_streams'])('needs one open file for each of %s', (setting) => {
  expect(needed({ [setting]: 20_001 }) - needed({ [setting]: 1 })).toBe(20_000);
});

test.each([
  ['deploy/systemd/slipway-discovery.service', /^LimitNOFILE=(\d+)/m],
  ['docker-compose.yml', /nofile:\s+soft: (\d+)/],
  ['deploy/compose/cluster.yml', /nofile:\s+soft: (\d+)/],
])('%s allows enough open files for the default settings', (file, limit) => {
  const text = readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8');
  expect(Number(limit.exec(text)?.[1])).toBeGreaterThanOrEqual(needed());
});
