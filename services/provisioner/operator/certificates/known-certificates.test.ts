import { expect, it, vi } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { OperatorCertificate } from '../../model/operator-certificate.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { KnownCertificates } from './known-certificates.ts';

const dayMs = 86_400_000;
const space = 'operator-certificates';

function setUp(limit = 100) {
  const store = new MemoryKeyedStore();
  const clock = new FakeClock();
  const validFrom = clock.now();
  const certificate = (name: string, days = 365): OperatorCertificate => ({
    name,
    role: 'operator',
    keyHash: 'ab'.repeat(32),
    validFrom,
    expiresAt: validFrom + days * dayMs,
  });
  const revoked = new Set<string>();
  const events = { publish: vi.fn() };
  const member = () => new KnownCertificates({ store, clock, limit, revoked, events });
  return { events, store, revoked, clock, certificate, a: member(), b: member() };
}

const namesIn = ({ all }: KnownCertificates) => all.map(({ name }) => name).sort();

it('keeps a certificate during an outage, and shares it with other members afterwards', async () => {
  const { store, clock, certificate, a, b } = setUp();
  const outage = vi.spyOn(store, 'list').mockRejectedValue(new Error('down'));
  a.add(certificate('ci'));
  await expect(a.poll()).rejects.toThrow('down');
  expect(namesIn(a)).toEqual(['ci']);
  outage.mockRestore();
  await clock.advance(10_000);
  await a.poll();
  await b.poll();
  expect(b.all).toEqual([certificate('ci')]);
});

it('announces each certificate once, however many members learn of it', async () => {
  const { events, clock, certificate, a, b } = setUp();
  for (const member of [a, b, a]) member.add(certificate('ci'), 'ann');
  await Promise.all([a.sync(), b.sync()]);
  b.add(certificate('ci'), 'bob');
  b.add({ ...certificate('unreported'), lastUsedAt: clock.now() });
  for (const member of [b, a, b]) await member.sync();
  expect(events.publish.mock.calls.flat()).toMatchObject([
    { type: 'OPERATOR_ADDED', holder: 'ci', role: 'operator', by: 'ann' },
    { type: 'OPERATOR_ADDED', holder: 'unreported', by: 'the site CA' },
  ]);
});

it('stores a first use at once, and later ones at most every five minutes', async () => {
  const { store, clock, certificate, a, b } = setUp();
  a.add(certificate('ci'));
  await a.poll();
  const put = vi.spyOn(store, 'put');
  let lastUsedAt = 0;
  for (let second = 0; second < 200; second++) {
    lastUsedAt = clock.now();
    a.add({ ...certificate('ci'), lastUsedAt });
    await a.poll();
    expect(put).toHaveBeenCalledTimes(1);
    await clock.advance(1_000);
  }
  await clock.advance(120_000);
  a.add(certificate('ci'));
  await a.poll();
  await b.sync();
  expect(put).toHaveBeenCalledTimes(2);
  expect(b.all).toMatchObject([{ lastUsedAt }]);
});

it('deletes a certificate a week after its expiry', async () => {
  const { store, clock, certificate, a } = setUp();
  a.add(certificate('short', 1));
  a.add(certificate('long'));
  await clock.advance(8 * dayMs);
  await a.sync();
  expect([namesIn(a), a.size.used]).toEqual([['long', 'short'], 1]);
  await clock.advance(1);
  await a.sync();
  expect([namesIn(a), await store.count(space)]).toEqual([['long'], 1]);
});

it.each(['revoked', 'replaced'])(
  'keeps an expired certificate that was in use until it is %s',
  async (end) => {
    const { store, revoked, clock, certificate, a, b } = setUp();
    const used = { ...certificate('ci', 2), lastUsedAt: clock.now() + dayMs };
    a.add(used);
    await clock.advance(900 * dayMs);
    for (const member of [a, b]) await member.sync();
    expect([b.all, b.size.used]).toEqual([[used], 1]);
    if (end === 'revoked') revoked.add(used.keyHash);
    else a.add({ ...certificate('ci', 1_000), lastUsedAt: clock.now() });
    for (const member of [a, b]) await member.sync();
    expect(b.all).not.toContainEqual(used);
    expect(await store.count(space)).toBe(end === 'revoked' ? 0 : 1);
  },
);

it('keeps the certificates that expire last, in memory and in the store, and members agree on them', async () => {
  const { store, certificate, a, b } = setUp(3);
  for (const days of [1, 3, 5, 7, 9]) a.add(certificate(`a${days}`, days));
  expect(a.all).toHaveLength(3);
  b.add(certificate('b8', 8));
  for (const member of [a, b, a]) await member.sync();
  const put = vi.spyOn(store, 'put');
  for (const member of [b, a]) await member.sync();
  expect([namesIn(a), namesIn(b)]).toEqual(Array(2).fill(['a7', 'a9', 'b8']));
  expect([await store.count(space), put.mock.calls.length]).toEqual([3, 0]);
});

it('leaves an entry alone that it cannot read', async () => {
  const { store, a } = setUp();
  await store.put(space, 'later', { role: 'auditor' }, { ifVersion: null });
  await a.sync();
  expect([a.all, await store.count(space)]).toEqual([[], 1]);
});
