import { describeNodeKeys } from '../../support/e2e/node-keys/scenarios.js';
import { embeddedStore } from './embedded-store.js';

describeNodeKeys('dialled', async () => embeddedStore);
