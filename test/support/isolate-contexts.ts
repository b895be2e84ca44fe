// Runs before every test file, so that no test or child process uses the developer's own contexts.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';

const configHome = mkdtempSync(join(tmpdir(), 'slipway-config-'));
process.env.XDG_CONFIG_HOME = configHome;
delete process.env.SLIPWAY_CONTEXT;

afterAll(() => rmSync(configHome, { recursive: true, force: true }));
