import { FakeClock } from '../../../../../test/support/fakes/fake-clock.js';
import { describeOwnershipStore } from '../../../../../test/support/ownership-store-suite.js';
import { LocalOwnershipStore } from './ownership.js';

describeOwnershipStore('the embedded ownership store', async () => {
  const clock = new FakeClock();
  const store = new LocalOwnershipStore(clock);
  return { connect: async () => store, advance: (ms) => clock.advance(ms) };
});
