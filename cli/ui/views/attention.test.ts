import { expect, test } from 'vitest';
import { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { plainView } from '../../../test/support/views.js';
import { CommandError } from '../../command-error.js';
import { attentionOf } from './attention.js';

function attention(sources: Partial<Parameters<typeof attentionOf>[0]>) {
  return attentionOf({ status: GetStatusResponse.create(), ...sources }, plainView);
}

test('lists nothing for findings that are only notes', () => {
  const health = GetFleetHealthResponse.create({
    findings: [{ code: 'RETIRED', severity: 'INFO', count: 2 }],
  });
  expect(attention({ health })).toEqual([]);
});

test('lists failures before warnings, each with the link to its nodes', () => {
  const first = { cause: 'had an update fail', details: '\u001b[2J' };
  const findings = [
    {
      code: 'UPDATE_FAILED',
      severity: 'WARNING',
      title: 'failed an update',
      count: 1200,
      identities: ['a', 'b'],
      first,
    },
    {
      code: 'ROLLBACK_FAILED',
      severity: 'CRITICAL',
      title: 'could not roll back',
      count: 1,
      identities: ['d'],
    },
    {
      code: 'ENROLMENT_PENDING',
      severity: 'WARNING',
      title: 'not enrolled yet',
      count: 1,
      identities: ['new'],
    },
  ];
  const items = attention({
    health: GetFleetHealthResponse.create({ findings }),
    pending: ListPendingMachinesResponse.fromPartial({ machines: [{ refusal: { identity: 'new' } }] }),
    status: GetStatusResponse.fromPartial({ nodeKeys: { enrolmentClosed: true } }),
  });
  expect(items.map(({ title, link }) => [title, link?.query ?? link?.page])).toEqual([
    ['1 node could not roll back.', { finding: 'ROLLBACK_FAILED' }],
    ['Enrolment is closed.', 'identities'],
    ['1,200 nodes failed an update.', { finding: 'UPDATE_FAILED' }],
    ['1 machine waiting for approval.', 'identities'],
  ]);
  expect(items[2]?.text).toBe('a had an update fail (\\u{1b}[2J).');
});

test('lists the rollouts that the provisioner marks, and every stopped one of an older provisioner', () => {
  const state = RolloutState.STOPPED;
  const rollouts = [
    { id: 'open', state, needsFollowUp: true },
    { id: 'settled', state, needsFollowUp: false },
    { id: 'older', state },
    { id: 'failed', state: RolloutState.FINISHED, servesFailedProfile: true },
  ].map((each) => Rollout.create(each));
  expect(attention({ rollouts: { rollouts } }).map(({ link }) => link?.query?.id)).toEqual([
    'open',
    'older',
    'failed',
  ]);
});

test.each([
  { rollouts: new CommandError('no database') },
  { webhooks: new CommandError('no database') },
  { health: GetFleetHealthResponse.create({ unavailable: ['no database'] }) },
])('does not look healthy if a check failed', (sources) => {
  expect(attention(sources)).toMatchObject([{ title: 'This list may be incomplete.', text: 'No database.' }]);
});

test('does not look healthy if the provisioner is too old to check', () => {
  expect(attention({ health: undefined })).toMatchObject([{ text: expect.stringContaining('too old') }]);
});
