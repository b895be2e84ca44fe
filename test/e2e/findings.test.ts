// Tests every finding on the embedded store.

import { describe } from 'vitest';
import { allPartitions } from '../../services/provisioner/model/partition.js';
import {
  createRecordJournal,
  openRecordJournal,
} from '../../services/provisioner/store/local/record-journal.js';
import { silentLogger } from '../../shared/telemetry/logger.js';
import type { Store } from '../support/e2e/findings/scene.js';
import { describeFindings } from '../support/e2e/findings/suite.js';

const store: Store = {
  settings: {},
  async dropInstallation(site, identity) {
    const journal = await openRecordJournal(site.path('data'), silentLogger());
    const { records, positions } = await journal.load(allPartitions);
    await journal.close();
    const edited = records.map((each) =>
      each.identity === identity ? { ...each, installation: undefined } : each,
    );
    await createRecordJournal(site.path('data'), { records: edited, positions });
  },
};

describe('on a site with files', () => describeFindings(async () => store));

describe('on a publishing site', { tags: 'extended' }, () => describeFindings(async () => store, true));
