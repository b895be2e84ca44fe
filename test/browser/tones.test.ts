// Compares the dashboard's colours with the provisioner's table of findings, which cli/ may not import.

import { expect, test } from 'vitest';
import { findingTone } from '../../cli/ui/views/tones.ts';
import { findingCodes, rules } from '../../services/provisioner/monitoring/diagnosis/rules.ts';

test('shows exactly the findings of failing nodes in red', () => {
  const red = findingCodes.filter((code) => findingTone({ code, severity: rules[code].severity }) === 'bad');
  expect(red).toEqual(findingCodes.filter((code) => rules[code].health === 'FAILING'));
});
