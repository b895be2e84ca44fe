import { test } from 'vitest';
import { mirrorFleet } from '../support/e2e/inventory-scenario.js';

test(
  'the example inventory equals the fleet across changes, its crash, a gap and a restore',
  { timeout: 900_000 },
  () => mirrorFleet(),
);
