import { expect, test } from 'vitest';
import { type AuthContext, certificateName } from './peer-name.ts';

function nameOf(subject: unknown): string {
  // certificateName reads only the subject.
  return certificateName({ sslPeerCertificate: { subject } } as unknown as AuthContext);
}

test('returns the first common name', () => {
  expect(nameOf({ CN: 'Zoë of operations' })).toBe('Zoë of operations');
  expect(nameOf({ CN: ['ops', 'dev'] })).toBe('ops');
});

test('returns an empty string without a certificate or a common name', () => {
  expect(certificateName({})).toBe('');
  expect(nameOf(undefined)).toBe('');
  expect(nameOf({ O: 'Example' })).toBe('');
  expect(nameOf({ CN: ' ' })).toBe('');
});

test('truncates long names and escapes control characters', () => {
  expect(nameOf({ CN: '😀'.repeat(65) })).toBe(`${'😀'.repeat(64)}…`);
  expect(nameOf({ CN: 'a\nb\u001b[2J\u202ec\u2028d' })).toBe('a\\u{a}b\\u{1b}[2J\\u{202e}c\\u{2028}d');
});
