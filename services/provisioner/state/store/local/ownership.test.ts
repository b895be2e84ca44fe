import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { describeOwnershipStore } from '../../../../../test/support/ownership-store-suite.ts';
import { LocalOwnershipStore } from './ownership.ts';

describeOwnershipStore('the embedded ownership store', async () => {
  const clock = new FakeClock();
  const store = new LocalOwnershipStore(clock);
  return { connect: async () => store, advance: (ms) => clock.advance(ms) };
});
