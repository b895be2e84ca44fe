// Describes what a person leaves behind after a revocation: other keys, tokens, and work in progress.

import { status } from '@grpc/grpc-js';
import { messageOf } from '../../../shared/errors.ts';
import { ChangeServiceService } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import {
  type Rollout,
  RolloutServiceService,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { type OperatorConnection, statusOf } from '../../connection/first-connection.ts';
import type { CommandOf } from '../../connection/options.ts';
import type { KnownCertificate } from './known.ts';
import { fetchLiveTokens, liveTokenLines } from './live-tokens.ts';

/** Returns lines that are not escaped for a terminal. Never rejects. */
export async function describeRemains(
  connection: OperatorConnection,
  revoked: readonly KnownCertificate[],
  now: Date,
  commandOf: CommandOf,
): Promise<string[]> {
  const names = new Set(revoked.map(({ callerName }) => callerName).filter(Boolean));
  if (names.size === 0) return ['The key has no known name, so its tokens and rollouts were not checked.'];
  const [tokens, work] = await Promise.all([
    tokenLines(connection, names, now, commandOf),
    workLines(connection, names, now, commandOf),
  ]);
  const lines = [...tokens, ...work];
  if (revoked.some(({ role }) => role === 'admin'))
    lines.push(
      'An admin can have copied the secrets of the profiles and the provisioning secret. If that matters, replace them.',
    );
  return lines;
}

/** Returns a line for each other valid key of the revoked certificates' holders. */
export function otherKeyLines(
  revoked: readonly KnownCertificate[],
  known: readonly KnownCertificate[],
  commandOf: CommandOf,
): string[] {
  const others = known.filter(
    ({ callerName, keyHash, state }) =>
      state === 'valid' &&
      callerName !== '' &&
      revoked.some((each) => each.callerName === callerName) &&
      !revoked.some((each) => each.keyHash === keyHash),
  );
  const lines = others.map(
    ({ name, keyHash }) =>
      `${name} has another key. To revoke it: ${commandOf('operator', 'revoke', keyHash)}`,
  );
  return [...new Set(lines)];
}

async function tokenLines(
  connection: OperatorConnection,
  names: ReadonlySet<string>,
  now: Date,
  commandOf: CommandOf,
): Promise<string[]> {
  const { tokens, whyUnknown } = await fetchLiveTokens(connection, now);
  return [...names].flatMap((name) => {
    if (whyUnknown !== undefined)
      return `The tokens of ${name} were not checked: ${whyUnknown}. "slipway token list" shows them.`;
    const own = tokens.filter(({ issuedBy }) => issuedBy === name);
    return own.length > 0
      ? liveTokenLines(name, own, commandOf)
      : `The provisioner has issued no live token to ${name}.`;
  });
}

async function workLines(
  { call }: OperatorConnection,
  names: ReadonlySet<string>,
  now: Date,
  commandOf: CommandOf,
): Promise<string[]> {
  const rollouts = call(RolloutServiceService.listRollouts, {}).then((response) =>
    response.rollouts
      .filter((each) => (names.has(each.startedBy) || names.has(each.resumedBy)) && canStillAct(each, now))
      .map(({ id, startedBy, resumedBy }) => {
        const who = names.has(startedBy) ? startedBy : resumedBy;
        return `The rollout ${id} of ${who} continues. To stop it: ${commandOf('rollout', 'stop', id)}`;
      }),
  );
  // A change that has a rollout is stopped through it.
  const changes = call(ChangeServiceService.listChanges, {}).then((response) =>
    response.changes
      .filter(({ active, rollout, startedBy }) => active && rollout === '' && names.has(startedBy))
      .map(
        ({ id, startedBy }) =>
          `The change ${id} of ${startedBy} continues. To stop it: ${commandOf('rollout', 'stop', id)}`,
      ),
  );
  return (
    await Promise.all([rollouts.catch(unchecked('rollouts')), changes.catch(unchecked('changes'))])
  ).flat();
}

/** A finished rollout still updates the absent nodes that return. */
function canStillAct({ state, catchUpUntil }: Rollout, now: Date): boolean {
  return state === RolloutState.RUNNING || (catchUpUntil !== undefined && catchUpUntil > now);
}

function unchecked(subject: string): (error: unknown) => string[] {
  // A site that does not publish has no changes.
  return (error) =>
    statusOf(error) === status.FAILED_PRECONDITION
      ? []
      : [`The ${subject} were not checked: ${messageOf(error)}`];
}
