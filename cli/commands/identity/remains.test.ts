import { expect, test } from 'vitest';
import { commandsFor } from '../../connection/options.ts';
import { remainsLines } from './remains.ts';

const commandOf = commandsFor({ context: 'eu', timeout: 1 });
const expiresAt = new Date('2030-01-07T00:00:00Z');
const remains = {
  secrets: ['wg'],
  storedSecrets: ['db'],
  sharedSecrets: [],
  credentials: [{ kind: 'TLS_CERTIFICATE', name: '/etc/site.pem', expiresAt }],
  token: { fingerprint: 'ab12', termsKnown: true, expiresAt, usesLeft: 3 },
  unchecked: [],
};

test('gives each part its next step, and describes a shared token once', () => {
  const described = new Set<string>();
  const text = remainsLines('web1', remains, described, commandOf).join('\n');
  expect(text).toContain('Its TLS certificate /etc/site.pem is valid until 2030-01-07');
  expect(text).toContain('the file wg/web1 in secrets_dir');
  expect(text).toContain('slipway secret delete db --node web1 --context eu');
  expect(text).toMatch(/3 more machines, until 2030-01-07.*\n.*slipway token revoke ab12 --context eu$/);
  expect(remainsLines('web2', remains, described, commandOf).join()).not.toContain('ab12');
});
