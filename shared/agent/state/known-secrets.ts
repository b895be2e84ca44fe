// Tracks the values of the secrets that a node has received, so that the agent can mask them in its hooks' output.
//
// Each configuration adds its values, because a rollback brings the old files back after the hooks have seen the new ones.
// Once a configuration is installed and no other file holds a secret, the agent deletes the secrets that this configuration
// lacks. It keeps a few earlier values of the others, which a daemon or its log may still have after a rotation. It also
// keeps any value that a failed hook has printed: a daemon's log then has it too, and so does the agent's own disk.

import type { ActivationFailure } from '../../model/activation-failure.ts';
import type { RunId } from '../../model/identity.ts';
import { fitsSecretLimits, type NamedSecret, type SecretUse } from '../../model/node-files.ts';
import { configurationIdOf, type NodeState } from './node-state.ts';

const valuesPerName = 4;
const minQuotedLength = 8;
/**
 * The secret values that an agent keeps for [masking](agent.md#hooks-and-secrets), with earlier values, as a multiple
 * of the most that it can receive at once.
 * @limit agent The oldest values are dropped.
 */
const maxConfigurations = 8;

/** Adds the secrets of a configuration that is being committed. */
export function rememberSecrets(state: NodeState, runId: RunId, use: SecretUse | undefined): NodeState {
  if (use === undefined && state.knownSecrets === undefined) return state;
  const known = state.knownSecrets ?? { values: [], isComplete: !state.configuration?.secretPaths?.length };
  const sent = use === undefined ? [] : use.values;
  const earlier = known.values.filter((each) => !sent?.some((other) => isSame(each, other)));
  const all = [...(sent ?? []), ...earlier];
  const values = [...all];
  while (!fitsSecretLimits(values, maxConfigurations)) values.pop();
  const isComplete = known.isComplete && sent !== undefined && values.length === all.length;
  const latest = { runId, names: sent?.map(({ name }) => name) };
  return { ...state, knownSecrets: { values, isComplete, latest } };
}

/**
 * Notes installed secrets whose values the stored manifest lacks, as after an upgrade from 0.6.0. Deletes obsolete values.
 *
 * @param paths the files that hold a secret, or did so in the latest activation
 * @param withheldOutput the output of failed hooks that the node keeps
 * @returns the same object if nothing changes
 */
export function reviewSecrets(state: NodeState, paths: readonly string[], withheldOutput: string): NodeState {
  const { knownSecrets: known, configuration, pending } = state;
  if (known === undefined) {
    const hasSecrets = paths.length > 0 || [configuration, pending].some((each) => each?.secretPaths?.length);
    return hasSecrets ? { ...state, knownSecrets: { values: [], isComplete: false } } : state;
  }
  if (configuration?.status !== 'INSTALLED' || configurationIdOf(configuration) !== known.latest?.runId)
    return state;
  const { secretPaths = [], privatePaths = [] } = configuration;
  if (!paths.every((path) => secretPaths.includes(path) || privatePaths.includes(path))) return state;
  const { names } = known.latest;
  const recent = (names ?? []).flatMap((name) =>
    known.values.filter((each) => each.name === name).slice(0, valuesPerName),
  );
  const values = known.values.filter((each) => recent.includes(each) || isQuoted(each, withheldOutput));
  if (names?.length === 0 && paths.length + values.length === 0) return { ...state, knownSecrets: undefined };
  return { ...state, knownSecrets: { values, isComplete: names !== undefined } };
}

/** Returns the node's activation failure as it is reported. */
export function reportedFailure({
  activationFailure,
  knownSecrets,
}: NodeState): ActivationFailure | undefined {
  if (activationFailure === undefined || !knownSecrets?.isComplete) return activationFailure;
  return { ...activationFailure, secretsMasked: true };
}

/** A daemon can quote one line of a value. The armour of PEM is not secret. */
function isQuoted({ value }: NamedSecret, output: string): boolean {
  const lines = value
    .reveal()
    .split('\n')
    .map((line) => line.trim());
  const distinctive = lines.filter((line) => line.length >= minQuotedLength && !line.startsWith('-----'));
  return [value.reveal(), ...distinctive].some((text) => output.includes(text));
}

function isSame(a: NamedSecret, b: NamedSecret): boolean {
  return a.name === b.name && a.value.reveal() === b.value.reveal();
}
