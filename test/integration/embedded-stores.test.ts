// Runs the store conformance suite against the embedded stores.

import { describeStores } from '../support/store-suite.ts';

describeStores('embedded', async () => undefined);
