import { test } from 'vitest';
import { backUpAndRestore } from '../support/e2e/backup-scenario.js';

test('a node renews after its site is restored, while enrolment is closed', { timeout: 400_000 }, () =>
  backUpAndRestore(),
);
