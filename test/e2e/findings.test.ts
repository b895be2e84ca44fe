// Tests every finding on a site whose profiles are files.

import { describe, expect, test } from 'vitest';
import { findingCodes } from '../../services/provisioner/monitoring/diagnosis/rules.ts';
import { cases } from '../support/e2e/findings/cases.ts';
import { defineScenarios } from '../support/e2e/findings/scenarios.ts';
import { defineCases, sharedScene } from '../support/e2e/findings/suite.ts';

const scene = sharedScene({ isPublishing: false });

test('the table has a case for every finding', () => {
  expect(new Set(cases.map(({ code }) => code))).toEqual(new Set(findingCodes));
});

describe('of one node among others', { concurrent: true }, () => {
  defineCases(scene, ({ isExclusive }) => !isExclusive);
  describe('in a scenario', () => defineScenarios(scene));
});

describe('that need the whole site', () => defineCases(scene, ({ isExclusive }) => isExclusive === true));
