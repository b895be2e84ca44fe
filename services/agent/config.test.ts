import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { loadAgentConfig } from './config.ts';

test.each([
  ['nginx -t\nsystemctl restart nginx\n', true],
  ['set -u\nnginx -t\nreload', true],
  ['# set -e\nnginx -t\nreload', true],
  ['if true; then\n  nginx -t\n  reload\nfi', true],
  ['# Reload.\n\nreload\n', false],
  ['set -eu\nnginx -t\nreload', false],
  ['set -o errexit\nnginx -t\nreload', false],
  ['nginx -t &&\n  systemctl \\\n  restart nginx', false],
  ['nginx -t || exit 1\nreload', false],
  ['if true; then\n  reload\nfi', false],
])('the hook %j draws a warning about ignored failures: %s', (activate, warns) => {
  const file = join(temporaryDirectory(), 'agent.yaml');
  writeFileSync(file, JSON.stringify({ discovery: 'site:7410', hooks: { activate } }));
  expect(loadAgentConfig({ file, env: {} }).warnings).toEqual(
    warns ? [expect.stringMatching(/^hooks.activate .*set -e/)] : [],
  );
});

test.each([
  [{}, {}, true],
  [{}, { NO_PROXY: 'site' }, false],
  [{ call_home: true, proxy: 'http://proxy:3128' }, {}, false],
])('with the settings %j and the variables %j, HTTPS_PROXY draws a warning: %s', (settings, env, warns) => {
  const file = join(temporaryDirectory(), 'agent.yaml');
  writeFileSync(file, JSON.stringify({ discovery: 'site:7410', ...settings }));
  expect(loadAgentConfig({ file, env: { HTTPS_PROXY: 'http://proxy:3128', ...env } }).warnings).toEqual(
    warns ? [expect.stringMatching(/^HTTPS_PROXY is ignored/)] : [],
  );
});

function loadServices(services: unknown) {
  const file = join(temporaryDirectory(), 'agent.yaml');
  writeFileSync(file, JSON.stringify({ discovery: 'site:7410', services }));
  return { folder: dirname(file), ...loadAgentConfig({ file, env: {} }) };
}

test("resolves a service's paths, and warns about its hooks", () => {
  const { folder, config, warnings } = loadServices({ web: { paths: 'web/', activate: 'test\nreload' } });
  expect(config.services.web?.paths).toEqual([join(folder, 'web')]);
  expect(warnings).toEqual([expect.stringMatching(/^services.web.activate .*set -e/)]);
});

test.each([
  [{ web: { activate: 'reload' } }, /services.web.paths: is required: expected a list$/m],
  [{ web: { paths: ['/etc/*'] } }, /services.web.paths\[0\]: expected a directory/],
  [{ web: { paths: ['/a'], activte: 'reload' } }, /services.web.activte: unknown setting/],
  [{ '../web': { paths: ['/a'] } }, /services: expected a name/],
  [[{ name: 'web' }], /services: expected a map/],
])('rejects the services %j', (services, message) => {
  expect(() => loadServices(services)).toThrow(message);
});
