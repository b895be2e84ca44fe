import { expect, it } from 'vitest';
import { matchesGlob, matchesNamePattern, namePatternProblem } from './name-pattern.ts';

it.each([
  ['n1.example.net', 'N1.Example.net', true],
  ['n1.example.net', 'n1xexample.net', false],
  ['n1.example.net', 'n1.example.net.org', false],
  ['n1', 'an1', false],
  ['*.example.net', 'a.b.example.net', true],
  ['*.example.net', 'example.net', false],
  ['RACK7-*', 'rack7-', true],
  ['*a*b', 'aabab', true],
  ['n?', 'n1', true],
  ['n?', 'n12', false],
  ['n[0-4x]', 'n3', true],
  ['n[0-4x]', 'nx', true],
  ['n[0-4x]', 'n5', false],
  [`${'*a'.repeat(100)}b`, 'a'.repeat(253), false],
])('matches %s against %s: %s', (pattern, name, expected) => {
  expect(namePatternProblem(pattern)).toBeUndefined();
  expect(matchesNamePattern(pattern, name)).toBe(expected);
});

it.each(['', '.*', 'a,b', 'a b', 'n[', 'n[]', 'n[9-0]', 'n[!1]', '^n1$', 'n1.', 'a'.repeat(254)])(
  'rejects the pattern "%s"',
  (pattern) => expect(namePatternProblem(pattern)).toBeDefined(),
);

it('distinguishes case in a glob for a file name', () => {
  expect(matchesGlob('*.key', 'site.key')).toBe(true);
  expect(matchesGlob('*.key', 'SITE.KEY')).toBe(false);
});
