import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SiteCa } from '../../shared/agent/site-ca/site-ca.ts';
import { StartError } from '../../shared/process/start-error.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import type { ProvisioningClaims } from '../../shared/trust/provisioning-token.ts';
import { newCa, statement, type TestCa } from '../../test/support/ca-statements.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { stateEntries } from './control/state-entries.ts';
import type { Credentials } from './credentials.ts';

const [a, b, c] = await Promise.all([newCa('a'), newCa('b'), newCa('c')]);
const [add, drop] = [statement(1, a, a, b), statement(2, b, b)];
const enrolment = { site: 'default', isBound: true, ...a.pin };

/** The credentials of a node that enrolled with a token for CA a. */
function credentials(token: TestCa | undefined, ...file: TestCa[]): Credentials {
  const claims = token?.pin as ProvisioningClaims | undefined;
  const caPem = file.map(({ pem }) => pem).join('') || undefined;
  return { token: undefined, claims, pin: claims ?? enrolment, caPem };
}

/** Returns a node that has fetched its token's CA from discovery. */
function newNode(pinned = a) {
  const directory = temporaryDirectory();
  const start = (given: Credentials) => new SiteCa(given, directory, silentLogger());
  writeFileSync(join(directory, 'site-ca.pem'), pinned.pem);
  return { directory, start, ca: start(credentials(pinned)) };
}

test('applies a chain in order, also for an anchor that is in use', () => {
  const { ca } = newNode();
  const { anchor } = ca;
  expect(ca.trust).toEqual({ trustedCas: [a.key], caStatement: 0 });
  expect(ca.apply([add, drop])).toBe(true);
  expect(ca.trust).toEqual({ trustedCas: [b.key], caStatement: 2 });
  expect([ca.pem, anchor.replacement?.()]).toEqual([b.pem, b.pem]);
});

test('a node that enrolled with the new CA skips the statements before it', () => {
  const { ca } = newNode(b);
  expect(ca.apply([add])).toBe(false);
  expect(ca.apply([add, drop])).toBe(true);
  expect(ca.trust).toEqual({ trustedCas: [b.key], caStatement: 2 });
});

test('refuses a replay, a lower number, an unknown signer and a dropped CA', () => {
  const { ca } = newNode();
  ca.apply([add, drop]);
  for (const each of [add, drop, statement(2, b, a, b), statement(3, c, b, c), statement(3, a, a, b)])
    expect(ca.apply([each])).toBe(false);
  expect(ca.trust).toEqual({ trustedCas: [b.key], caStatement: 2 });
});

test.each([
  ['the old token', credentials(a), enrolment],
  ['no token', credentials(undefined), undefined],
  ['a token for the new CA', credentials(b), enrolment],
  ['an outdated ca file', credentials(a, a), enrolment],
  ['a ca file with both', credentials(b, a, b), enrolment],
])('keeps the result and the enrolment after a restart or a reload with %s', (_name, given, pins) => {
  const { ca, start } = newNode();
  ca.apply([add, drop]);
  ca.use(given);
  for (const each of [ca, start(given)]) {
    expect(each.trust).toEqual({ trustedCas: [b.key], caStatement: 2 });
    expect(each.anchor.replacement?.()).toBe(b.pem);
    expect(each.enrolmentPins(enrolment)).toEqual(pins);
  }
});

test('a CA outside the history overrides the statements until it is removed', () => {
  const { ca } = newNode();
  ca.apply([add, drop]);
  ca.use(credentials(c));
  expect([ca.pem, ca.trust.caStatement, ca.enrolmentPins(enrolment)]).toEqual([undefined, 0, c.pin]);
  ca.use(credentials(a, a, c));
  expect(ca.apply([add])).toBe(false);
  expect(ca.trust).toEqual({ trustedCas: [a.key, c.key], caStatement: 2 });
  ca.use(credentials(a));
  expect(ca.pem).toBe(b.pem);
});

test("accepts another site's first statement after a move", () => {
  const { ca } = newNode();
  ca.apply([add, drop]);
  ca.use(credentials(c, c));
  expect(ca.apply([statement(1, c, c)])).toBe(true);
  expect(ca.trust).toEqual({ trustedCas: [c.key], caStatement: 1 });
});

test('the ca file can renew a stated CA', async () => {
  const { ca } = newNode();
  ca.apply([add, drop]);
  const renewed = await newCa('b', { keys: b.keys });
  ca.use(credentials(a, a, renewed));
  expect(ca.pem).toBe(b.pem + renewed.pem);
});

test('changes nothing if it cannot store the result', () => {
  const { ca, directory } = newNode();
  mkdirSync(join(directory, 'site-trust.json.new'));
  expect(() => ca.apply([add])).toThrow();
  expect(ca.trust).toEqual({ trustedCas: [a.key], caStatement: 0 });
});

test('a damaged file stops the start, and reset --forget removes it', () => {
  const { start, directory } = newNode();
  const path = join(directory, 'site-trust.json');
  for (const text of ['', '{}', '{"format":1,"number":1,"cas":["x"],"history":[]}']) {
    writeFileSync(path, text);
    expect(() => start(credentials(a))).toThrow(StartError);
  }
  expect(stateEntries(directory)).toContain(path);
});

test('finds a pinned CA in the statements, and continues after a replayed prefix', () => {
  const all = [add, drop, statement(3, b, b, c), statement(4, c, c)];
  for (const pin of [a.pin, { ...a.pin, caKeySha256: '' }]) {
    const directory = temporaryDirectory();
    const start = () => new SiteCa({ claims: pin, pin, caPem: undefined }, directory, silentLogger());
    expect(start().apply(all.slice(1))).toBe(false);
    expect(start().apply(all.slice(0, 2))).toBe(true);
    expect(start().apply(all)).toBe(true);
    expect(start().pem).toBe(c.pem);
  }
});

test('keeps the enrolment with a token for a renewed certificate of its CA', async () => {
  const renewed = await newCa('a', { keys: a.keys });
  expect(newNode().start(credentials(renewed)).enrolmentPins(enrolment)).toBe(enrolment);
});
