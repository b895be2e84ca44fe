import { expect, test } from 'vitest';
import { inputFor } from '../../../../test/support/plans.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { type PredictionContext, predictFailure } from './predict-failure.ts';

const context: PredictionContext = {
  features: { jwt: true, ed25519: false, pki: false, upgrades: true },
  serverJwtValidityMs: 1_000,
  now: 0,
  upgradesOptional: false,
  upgradesRepository: 'repository',
  version: '1.0.0',
  refusedPaths: [],
};

test.each<[boolean, boolean, object, Partial<PredictionContext>]>([
  [true, true, {}, {}],
  [false, false, {}, {}],
  [false, true, { configuration: {} }, {}],
  [false, true, {}, { upgradesRepository: undefined }],
  [false, true, {}, { refusedPaths: ['/a'] }],
])(
  'advises a reprovisioning (%s) if upgradable is %s, with %j and %j',
  (isAdvised, upgradable, fields, site) => {
    const input = inputFor('n1');
    const reply = parseReply(JSON.stringify({ upgrade: '2.0.0', configuration: { a: 'b' }, ...fields }), {
      filesEnabled: true,
    });
    const failure = predictFailure({ ...input, inventory: { ...input.inventory, upgradable } }, reply, {
      ...context,
      ...site,
    });
    expect([failure?.reason, failure?.message.includes('slipway reprovision')]).toEqual([
      'NOT_UPDATABLE',
      isAdvised,
    ]);
  },
);
