// Creates a trial that other machines can reach. `init` creates none, but keeps an existing one.

import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { siteFile } from '../../cli/site/layout.ts';
import { slipway } from './fakes/fake-terminal.ts';

/** Writes a site for `host` that has the starter helper and the unlimited token. */
export async function initNetworkedTrial(
  site: string,
  host: string,
  flags: readonly string[] = [],
  now = new Date(),
): Promise<void> {
  // --force looks up revocations, and must not reach another site's provisioner.
  const { api } = await freePorts(['api']);
  const options = { now, env: { SLIPWAY_PROVISIONER: `127.0.0.1:${api}` } };
  await slipway(['init', site, '--host', '127.0.0.1', ...flags], options);
  const path = siteFile(site, 'provisioner.yaml');
  writeFileSync(
    path,
    readFileSync(path, 'utf8').replace(/^node_discovery: .*/m, `node_discovery: ${host}:7410`),
  );
  const { code, err } = await slipway(['init', site, '--host', host, '--force', ...flags], options);
  expect(code, err).toBe(0);
}
