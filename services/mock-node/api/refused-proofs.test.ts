import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { RefusedProofs } from './refused-proofs.ts';

test('warns about the first refused proof immediately, then once a minute with a count', async () => {
  const [clock, warnings] = [new FakeClock(), [] as string[]];
  const refused = new RefusedProofs(clock, (message) => warnings.push(message));
  for (let second = 0; second < 61; second++) {
    refused.record();
    await clock.advance(1_000);
  }
  expect(warnings).toEqual([
    expect.stringMatching(
      /^1 call was refused with PROOF_INVALID: .*different provisioning secret.*token_file/,
    ),
    expect.stringMatching(/^60 calls were refused with PROOF_INVALID: /),
  ]);
});
