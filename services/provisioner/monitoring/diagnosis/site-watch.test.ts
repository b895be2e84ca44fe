import { expect, test } from 'vitest';
import { quietSite } from '../../../../test/support/diagnosis.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { SiteWatch } from './site-watch.ts';

test.each([
  [1_000, 'SHA256:new'],
  [600_000, undefined],
])('with a keyless claimant, names a key that was refused %i ms earlier as %s', async (ageMs, nodeKey) => {
  const clock = new FakeClock();
  const claim = { reason: 'KEY_MISMATCH', identity: 'n1', source: '10.0.0.9', firstAt: clock.now() - ageMs };
  const refusals = [
    { ...claim, lastAt: clock.now() },
    { ...claim, lastAt: clock.now() - ageMs, nodeKey: 'SHA256:new' },
  ];
  const site = new SiteWatch({
    listRefusals: async () => ({ refusals }) as never,
    loadRollouts: async () => quietSite,
    areProfilesInvalid: () => false,
    isEnrolmentClosed: () => false,
    isPaused: () => false,
    clock,
  });
  const { findings } = (await site.current())(nodeRecord('n1', { state: 'CONFIRMED', stateSince: 0 }));
  expect(findings).toMatchObject([{ code: 'NAME_CLAIMED', nodeKey }]);
});
