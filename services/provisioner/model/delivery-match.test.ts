import { expect, test } from 'vitest';
import type { RunId } from '../../../shared/model/identity.ts';
import type { Delivery } from './delivery.ts';
import { matchDeliveries } from './delivery-match.ts';

/** "5" is an update with that ID, and "5/2" a renewal of configuration 2. */
function delivery(text: string): Delivery {
  const [runId, configurationId] = text.split('/') as [RunId, RunId?];
  const credentials = { helperSigns: false, ssldir: '' };
  return { runId, configurationId, profile: '', revision: '', credentials, digestKey: 'key', digests: {} };
}

test.each([
  ['a renewal that the store has lost', '2', '2', '5/2', '2', '2'],
  ['an update that the store has lost', '2', '2', '5', undefined, undefined],
  ['a lost update from before the last renewal', '2 7/2', '2', '5', undefined, undefined],
  ['an update whose events are lost', '2 5', '2', '5', '5', '5'],
  ['an update that was rolled back', '2 5', '2', '2', '2', '2'],
  ['a snapshot', '2 5', '5', '2', '2', '5'],
  ['a snapshot whose delivery is pruned', '6/5 7/5', '5', '2', undefined, '7'],
  ['a renewed snapshot', '5 7/2', '5', '7/2', '7', '5'],
  ['a snapshot from when the clock was ahead', '9 5', '5', '9', '9', '5'],
  ['a snapshot without a record', '2 5', undefined, '2', '2', '5'],
  ['a snapshot from before a lost update', '2', '5', '2', '2', undefined],
])(
  'finds the installed and the granted delivery for %s',
  (_title, stored, last, reported, installed, granted) => {
    const { runId, configurationId = runId } = delivery(reported);
    const installation = { configurationId, credentials: [], modifiedPaths: [], modifiedCount: 0 };
    const match = matchDeliveries(stored.split(' ').map(delivery), { runId, installation }, last as RunId);
    expect([match.installed?.runId, match.granted?.runId]).toEqual([installed, granted]);
  },
);

test("ignores a reported certificate that is one of the profile's own files", () => {
  const { runId } = delivery('2');
  const credentials = [{ kind: 'TLS_CERTIFICATE', state: 'MISSING' }] as const;
  const installation = { configurationId: runId, credentials, modifiedPaths: [], modifiedCount: 0 };
  expect(matchDeliveries([delivery('2')], { runId, installation }, runId).credentials).toEqual([]);
});
