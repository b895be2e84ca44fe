import { expect, test } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { ListProfileInputsRequest } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { nodeRecord } from '../../../test/support/node-records.ts';
import type { Delivery } from '../model/delivery.ts';
import type { HelperInput } from '../model/helper.ts';
import { packInput } from '../updates/deliveries/stored-input.ts';
import { listProfileInputs, type ProfileInputSources } from './profile-inputs.ts';

const runId = '01900000-0000-7000-8000-000000000000' as Delivery['runId'];

function packed(factsJson: string, rest: Partial<HelperInput> = {}): string | undefined {
  const lists = { agents: [], classes: [], collectives: [], dataPlugins: [] };
  const inventory = {
    ...lists,
    version: '',
    upgradable: false,
    mainCollective: '',
    machinesJson: '',
    factsJson,
  };
  return packInput({ identity: nodeRecord('n1').identity, inventory, ...rest });
}

/** Reads all pages for nodes that have the same deliveries. */
async function pagesFor(length: number, list: ProfileInputSources['deliveries']['list']) {
  const all = Array.from({ length }, (_, index) =>
    nodeRecord(`n${10_000 + index}`, { updatedBy: runId, labels: { zone: 'eu' } }),
  );
  const sources: ProfileInputSources = {
    nodes: {
      list: async (_, after, limit) => all.filter(({ identity }) => identity > after).slice(0, limit),
    },
    deliveries: { list },
    clock: systemClock,
  };
  const request = ListProfileInputsRequest.create({ pageSize: 1_000 });
  const pages = [];
  do {
    const { nodes, nextPageToken } = await listProfileInputs(sources, request);
    pages.push(nodes);
    request.pageToken = nextPageToken;
  } while (request.pageToken !== '');
  return pages;
}

const delivered = (input: string | undefined) => async () => [
  { runId, input, credentials: {}, digests: {} } as Delivery,
];

test('returns the values that profiles read, and no other claim', async () => {
  const claimsJson = '{"other":"x","extensions":{"team":"blue"}}';
  const input = packed('{"a":1}', {
    claimsJson,
    join: { rule: 'web', claimsJson: '{"sub":"x"}' },
    tpm: { ekSha256: 'ab', certified: true },
  });
  expect((await pagesFor(1, delivered(input))).flat()).toEqual([
    {
      identity: 'n10000',
      missingReason: '',
      factsJson: '{"a":1}',
      labels: { zone: 'eu' },
      extensionsJson: '{"team":"blue"}',
      tpmEkSha256: 'ab',
      tpmCertified: true,
      joinRule: 'web',
      joinClaimsJson: '{"sub":"x"}',
    },
  ]);
});

test('gives the reason for a missing input', async () => {
  expect(await pagesFor(1, async () => [])).toMatchObject([[{ missingReason: 'NO_DELIVERY' }]]);
  expect(await pagesFor(1, delivered(undefined))).toMatchObject([[{ missingReason: 'INPUT_TOO_LARGE' }]]);
});

test('lists each of 12,000 nodes once, in pages of about 1 MiB', { timeout: 60_000 }, async () => {
  const pages = await pagesFor(12_000, delivered(packed(`"${'a'.repeat(2_048)}"`)));
  const names = pages.flat().map(({ identity }) => identity);
  expect([names.length, new Set(names).size]).toEqual([12_000, 12_000]);
  expect(Math.max(...pages.map(({ length }) => length))).toBeLessThan(512);
});

test('fails if the store cannot be read', async () => {
  await expect(pagesFor(1, () => Promise.reject(new Error('down')))).rejects.toMatchObject({
    reason: 'STORE_UNAVAILABLE',
  });
});
