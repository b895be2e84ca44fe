// Runs the store conformance suite against the embedded stores.

import { describeStores } from '../support/store-suite.js';

describeStores('embedded', async () => undefined);
