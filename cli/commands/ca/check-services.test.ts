import { expect, test } from 'vitest';
import {
  ServiceAuthorities,
  ServiceReportState,
} from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import type { Step } from '../../site/ca/rotation.ts';
import { checkServices } from './check-services.ts';

const { REPORTED, OLDER_RELEASE, UNREACHABLE, DOWN } = ServiceReportState;
const site = { oldCa: 'old', newCa: 'new', caStatement: 2, skipUnreachable: true };
const current = {
  name: 'discovery d:1',
  state: REPORTED,
  issuers: ['new'],
  trusted: ['old', 'new'],
  caStatement: 2,
};

function check(step: Step, changes: Partial<ServiceAuthorities>, skipUnreachable = true) {
  return checkServices([ServiceAuthorities.create({ ...current, ...changes })], {
    ...site,
    step,
    skipUnreachable,
  });
}

test.each<[Step, Partial<ServiceAuthorities>, string]>([
  ['add', { issuers: ['old'], trusted: ['old'] }, 'does not trust the new'],
  ['add', { caStatement: 0 }, 'has not loaded CA statement 2'],
  ['switch', { issuers: ['intermediate', 'old'] }, 'still presents'],
  ['switch', { issuers: ['old'], state: OLDER_RELEASE }, 'still presents'],
  ['switch', { issuers: ['old'], state: UNREACHABLE }, 'still presents'],
  ['drop', {}, 'still trusts the old'],
])(
  'after the %s, waits for a service with %j even if unreachable ones are skipped',
  (step, changes, problem) => {
    expect(check(step, changes).problems).toEqual([expect.stringContaining(`discovery d:1 ${problem}`)]);
  },
);

test.each<[Step, Partial<ServiceAuthorities>]>([
  ['add', { issuers: ['old'] }],
  ['add', { caStatement: undefined }],
  ['switch', { caStatement: 3, trusted: ['new'] }],
  ['drop', { issuers: ['unrelated'], trusted: ['unrelated', 'new'] }],
])('after the %s, accepts a service with %j', (step, changes) => {
  expect(check(step, changes)).toEqual({ problems: [], unchecked: [] });
});

test('waits for an unreachable service unless it is skipped', () => {
  const silent = { state: UNREACHABLE, issuers: [], trusted: [], error: 'refused' };
  expect(check('switch', silent, false).problems).toEqual([expect.stringContaining('--skip-unreachable')]);
  expect(check('switch', silent)).toEqual({
    problems: [],
    unchecked: ['discovery d:1 cannot be reached: refused'],
  });
});

test('only warns about a member that is down', () => {
  expect(check('switch', { state: DOWN, trusted: [] }, false)).toEqual({
    problems: [],
    unchecked: [expect.any(String)],
  });
});

test('waits for a service whose report has any other state, unless it is skipped', () => {
  const service = { state: OLDER_RELEASE, trusted: [] };
  expect(check('switch', service, false)).toEqual({ problems: [expect.any(String)], unchecked: [] });
  expect(check('switch', service, true)).toEqual({ problems: [], unchecked: [expect.any(String)] });
});
