import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { TokenSummary } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { CommandError } from '../../command-error.ts';
import type { OperatorConnection } from '../../connection/first-connection.ts';
import { commandsFor } from '../../connection/options.ts';
import { describeRemains } from './remains.ts';

const now = new Date('2030-01-01');
const later = new Date('2030-02-01');
const leaver = {
  name: 'ops-2',
  callerName: 'ops-2',
  role: 'operator',
  keyHash: '',
  expiresAt: later,
  state: 'valid',
};

/** @param answers a response or a status, by the RPC's name */
async function remainsWith(answers: Readonly<Record<string, object | status>>): Promise<string> {
  const call = async ({ path }: { path: string }) => {
    const answer = answers[path.split('/').at(-1) ?? ''] ?? status.UNIMPLEMENTED;
    if (typeof answer === 'object') return answer;
    throw new CommandError('refused', { cause: new RpcError(answer, 'refused') });
  };
  return (
    await describeRemains(
      { call } as unknown as OperatorConnection,
      [leaver],
      now,
      commandsFor({ context: 'eu', timeout: 1 }),
    )
  ).join('\n');
}

test("names only the person's live tokens, and the work that can still change nodes", async () => {
  const token = (digit: string, terms: Partial<TokenSummary>) =>
    TokenSummary.create({ fingerprint: digit.repeat(64), issuedBy: 'ops-2', uses: 5, ...terms });
  const tokens = [
    token('1', { usesSpent: 2, expiresAt: later }),
    token('2', { usesSpent: 5 }),
    token('3', { expiresAt: now }),
    token('4', { revokedAt: now }),
    token('5', { issuedBy: 'ops-3' }),
  ];
  const rollouts = [
    { id: 'running', startedBy: 'ops-2', state: RolloutState.RUNNING },
    { id: 'resumed', startedBy: 'ops-3', resumedBy: 'ops-2', state: RolloutState.RUNNING },
    { id: 'absent', startedBy: 'ops-2', state: RolloutState.FINISHED, catchUpUntil: later },
    { id: 'done', startedBy: 'ops-2', state: RolloutState.FINISHED },
    { id: 'foreign', startedBy: 'ops-3', state: RolloutState.RUNNING },
  ].map((each) => Rollout.create(each));
  const changes = [true, false].map((active) =>
    Change.create({ id: `active-${active}`, startedBy: 'ops-2', active }),
  );
  const text = await remainsWith({
    ListTokens: { tokens, nextPageToken: '' },
    ListRollouts: { rollouts },
    ListChanges: { changes },
  });
  expect(text).toContain('111111111111  3 uses left, until 2030-02-01');
  expect(text.match(/slipway \w+ (?:revoke|stop) .*|change \S+/g)).toEqual([
    'slipway token revoke 111111111111 --context eu',
    'slipway rollout stop running --context eu',
    'slipway rollout stop resumed --context eu',
    'slipway rollout stop absent --context eu',
    'change active-true',
    'slipway rollout stop active-true --context eu',
  ]);
});

test('says what it could not check', async () => {
  const text = await remainsWith({ ListTokens: status.PERMISSION_DENIED, ListRollouts: status.UNAVAILABLE });
  expect(text).toContain('The tokens of ops-2 were not checked: only an admin can list them');
  expect(text).toContain('The rollouts were not checked');
});
