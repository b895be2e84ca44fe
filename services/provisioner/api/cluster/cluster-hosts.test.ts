import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Host } from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { decodePageToken } from '../../../../shared/grpc/pages.ts';
import { mergePages } from './cluster-hosts.ts';

it("pages through all members' hosts once and in order, even if members return short pages", async () => {
  const member = fc.record({
    identities: fc.uniqueArray(fc.stringMatching(/^[a-d][a-d0.-]{0,2}$/)),
    maxPage: fc.integer({ min: 1, max: 5 }),
  });
  const property = fc.property(fc.array(member), fc.integer({ min: 1, max: 5 }), (members, size) => {
    const listed: string[] = [];
    let token = '';
    do {
      const after = decodePageToken(token) ?? '';
      const pages = members.map(({ identities, maxPage }) => {
        const rest = identities.filter((identity) => identity > after).sort();
        const hosts = rest.slice(0, Math.min(size, maxPage)).map((identity) => Host.create({ identity }));
        return { hosts, nextPageToken: hosts.length < rest.length ? 'more' : '' };
      });
      const page = mergePages(pages, size, () => true);
      expect(page.hosts.length).toBeLessThanOrEqual(size);
      listed.push(...page.hosts.map(({ identity }) => identity));
      token = page.nextPageToken;
    } while (token !== '' && listed.length < 1_000);
    expect(listed).toEqual([...new Set(members.flatMap(({ identities }) => identities))].sort());
  });
  await fc.assert(property, { seed: 1 });
});

it("prefers the owner's record of a host that is moving", () => {
  const page = (owner: string) => ({ hosts: [Host.create({ identity: 'n1', owner })], nextPageToken: '' });
  const { hosts } = mergePages([page('a'), page('b'), page('c')], 10, ({ owner }) => owner === 'b');
  expect(hosts).toMatchObject([{ owner: 'b' }]);
});
