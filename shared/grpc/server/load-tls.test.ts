import { chmodSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { makeAuthority, makeCertificate, type TestCertificate } from '../../../test/support/certificates.ts';
import { TlsFolder } from '../../../test/support/tls-folder.ts';
import { systemClock } from '../../async/clock.ts';
import { loggerTo } from '../../telemetry/logger.ts';
import { defaultRolePatterns } from '../../tls/roles.ts';
import { loadTls } from './load-tls.ts';

const ca = await makeAuthority();
const issue = (uris = ['slipway:role:discovery']) => makeCertificate({ issuer: ca, uris });

/** Starts with valid files, replaces them, and returns the events of the warnings. */
async function warningsOnReload(certificate: TestCertificate, trusted: TestCertificate[], keyMode = 0o600) {
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  folder.put(await issue(), [ca]);
  const events: string[] = [];
  const write = (line: string) => events.push(JSON.parse(line).event);
  const log = loggerTo({ write }, { service: 'discovery', site: '', level: 'warn' });
  const config = { mode: 'required', ...folder.paths, groups: [], roles: defaultRolePatterns } as const;
  const tls = await loadTls(config, { service: 'discovery', clock: systemClock, log });
  onTestFinished(() => tls?.files.close());
  folder.put(certificate, trusted);
  chmodSync(folder.paths.key, keyMode);
  await tls?.files.refresh();
  return events;
}

it('warns if a reloaded certificate lacks the role URI', async () => {
  expect(await warningsOnReload(await issue([]), [ca])).toEqual(['tls_role_uri_missing']);
});

it('warns if a reloaded key is world-readable', async () => {
  expect(await warningsOnReload(await issue(), [ca], 0o644)).toEqual(['file_world_readable']);
});

it('warns if a renewed CA certificate replaces the one that tokens pin, but not if it joins it', async () => {
  const renewed = await makeAuthority({ keys: ca.keys });
  expect(await warningsOnReload(await issue(), [renewed])).toEqual(['tls_ca_no_longer_presented']);
  expect(await warningsOnReload(await issue(), [renewed, ca])).toEqual([]);
});
