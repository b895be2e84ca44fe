import { expect, test } from 'vitest';
import { parseReply } from '../../content/helper/reply.ts';
import { configurationRefusal } from './decision.ts';

test('a certificate alone is a configuration, but only for an agent that supports it', () => {
  const reply = parseReply('{"issue_certificate": {"ssh": true}}');
  expect(configurationRefusal(reply, { nodeSupportsCertificates: true }, undefined)).toBeUndefined();
  expect(configurationRefusal(reply, { nodeSupportsCertificates: false }, undefined)?.reason).toBe(
    'FEATURE_MISSING',
  );
});

test.each([
  [{ tls: { directory: 't', usage: 'client', key_type: 'P-256' }, ssh: { names: ['a'] } }, undefined],
  [{ tls: { directory: 't', key_type: 'rsa' } }, 'FEATURE_MISSING'],
  [{ tls: { bundle: 't' } }, 'FEATURE_MISSING'],
  [{ certificates: [{ directory: 't' }] }, 'FEATURE_MISSING'],
])('an agent without named certificates answers %j with %s', (request, reason) => {
  const reply = parseReply(JSON.stringify({ issue_certificate: request }));
  expect(configurationRefusal(reply, { nodeSupportsNamedCertificates: false }, undefined)?.reason).toBe(
    reason,
  );
});
