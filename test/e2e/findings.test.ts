// Tests every finding on a site whose profiles are files.

import { describe, expect, test } from 'vitest';
import { findingCodes } from '../../services/provisioner/monitoring/diagnosis/rules.js';
import { cases } from '../support/e2e/findings/cases.js';
import { defineScenarios } from '../support/e2e/findings/scenarios.js';
import { defineCases, sharedScene } from '../support/e2e/findings/suite.js';

const scene = sharedScene({ isPublishing: false });

test('the table has a case for every finding', () => {
  expect(new Set(cases.map(({ code }) => code))).toEqual(new Set(findingCodes));
});

describe('of one node among others', { concurrent: true }, () => {
  defineCases(scene, ({ isExclusive }) => !isExclusive);
  describe('in a scenario', () => defineScenarios(scene));
});

describe('that need the whole site', () => defineCases(scene, ({ isExclusive }) => isExclusive === true));
