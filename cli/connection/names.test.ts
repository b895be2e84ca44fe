import { expect, test } from 'vitest';
import { ListNodeRecordsResponse, NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { matchesGlob } from '../../shared/model/name-pattern.ts';
import { checkFilter } from './names.ts';

/** Checks a filter on a site whose one node has no profile, and is unknown for the reason. */
function check(filter: Partial<NodeFilter>, reason = '') {
  const records = [{ identity: 'web-1.example.net', findings: [{ reason }] }];
  const listNodeRecords = async (request: { filter?: NodeFilter | undefined }) =>
    ListNodeRecordsResponse.create({
      records: records.filter(({ identity }) => matchesGlob(request.filter?.match || '*', identity)),
    });
  return checkFilter({ listNodeRecords }, NodeFilter.create(filter));
}

test('rejects an excluded name that no node has, and warns of a glob that matches none', async () => {
  await expect(check({ exclude: ['web-1'] })).rejects.toThrow('did you mean web-1.example.net?');
  await expect(check({ exclude: ['web1.example.net'] })).rejects.toThrow('matches no node');
  expect(await check({ exclude: ['db-*', 'web-1.example.net'] })).toEqual([
    'the exclusion db-* matches no node',
  ]);
});

test('warns that a filter by profile misses a node whose configuration a restore has lost', async () => {
  expect(await check({ profiles: ['web'] }, 'NO_DELIVERY')).toEqual([
    expect.stringContaining('web-1.example.net'),
  ]);
  expect(await check({ profiles: ['web'] }, 'DIGEST_KEY_CHANGED')).toEqual([]);
  expect(await check({ profiles: ['web', ''] }, 'NO_DELIVERY')).toEqual([]);
});
