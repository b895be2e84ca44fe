import { expect, test } from 'vitest';
import { parseReply } from '../configuration/helper/reply.js';
import { configurationRefusal } from './decision.js';

test('a certificate alone is a configuration, but only for an agent that supports it', () => {
  const reply = parseReply('{"issue_certificate": {"ssh": true}}');
  expect(configurationRefusal(reply, { files: true, certificates: true }, undefined)).toBeUndefined();
  expect(configurationRefusal(reply, { files: true }, undefined)?.reason).toBe('FEATURE_MISSING');
});
