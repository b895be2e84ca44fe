// Formats the report of a rehearsal: each node's delivery or failure, and notes on the rehearsal's limits.

import { posix } from 'node:path';
import type { ProfileSet } from '../../../services/provisioner/offline/profiles.ts';
import { servicePaths } from '../../../shared/agent/state/managed-settings.ts';
import type { NodeRecord } from '../../../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
import type { DeliveredCredential } from '../../../shared/gen/readable/slipway/provisioner/v1/inspection.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { joinLines } from '../../presentation/text/multiline.ts';
import type { Rehearsal, RehearsedNode } from './inputs.ts';
import { isDeferredByProfile, type NodeResult } from './results.ts';

type Confirmed = Extract<NodeResult, { readonly kind: 'CONFIRMED' }>;
type Item = readonly [label: string, text: string];

const credentialLabels: Readonly<Record<string, string>> = {
  TLS_CERTIFICATE: 'certificate',
  SSH_HOST_CERTIFICATE: 'ssh cert',
  HELPER_CERTIFICATE: 'supplied cert',
};
const labelWidth = 15;
const maxListedProfiles = 10;

/** Returns the lines, with control characters escaped. The failures come last, so that they stay on the screen. */
export function reportLines(
  results: readonly NodeResult[],
  { set, fleet }: Rehearsal,
  seconds: number,
): string[] {
  const deferred = results.filter(isDeferredByProfile).length;
  const confirmed = results.filter((result) => result.kind === 'CONFIRMED');
  const notes = [
    ...coverageNotes(results, set),
    ...pathNotes(confirmed),
    ...architectureNotes(confirmed),
    ...keyNotes(results, set),
    ...(deferred > 0 && !fleet.allowsDeferred
      ? ['--allow-deferred accepts the nodes that a profile defers']
      : []),
  ];
  return [
    ...confirmed.flatMap(confirmedLines),
    ...notes.map((note) => `note: ${note}`),
    ...results.flatMap(failureLines),
    `${confirmed.length} of ${count(results.length, 'node')} confirmed in ${seconds.toFixed(1)} s${deferred > 0 ? `, ${deferred} deferred` : ''}`,
  ].map(printable);
}

function confirmedLines({ node, record, delivery, managed, hooks }: Confirmed): string[] {
  const items: Item[] = [
    ...delivery.paths.map((path): Item => [path.endsWith('/') ? 'directory' : 'file', path]),
    ...delivery.credentials.flatMap(credentialItems),
    ...Object.entries(managed.services ?? {}).map(
      ([name, { paths }]): Item => ['service', `${name} for ${paths.join(', ')}`],
    ),
    ...hooks.map((hook): Item => ['hook', hook]),
    ...(managed.discovery ?? []).map((address): Item => ['discovery', address]),
  ];
  if (managed.agent_release !== undefined) items.push(['agent release', managed.agent_release.version]);
  return [
    `${node.identity}: confirmed, profile ${record.profile}`,
    ...items.map(([label, text]) => `  ${label.padEnd(labelWidth)}${text}`),
  ];
}

/** Omits the server token, which every node receives. */
function credentialItems({ kind, name, directory, names }: DeliveredCredential): Item[] {
  const label = credentialLabels[kind];
  if (label === undefined) return [];
  const place = name ?? (directory || 'the default directory');
  return [[label, names.length === 0 ? place : `${place} for ${names.join(', ')}`]];
}

function failureLines(result: NodeResult): string[] {
  switch (result.kind) {
    case 'CONFIRMED':
      return [];
    case 'NOT_CONFIRMED':
      return [`${result.node.identity}: ${describeFailure(result.node, result.record)}`];
    case 'UNFINISHED':
      return [`${result.node.identity}: had no result when the rehearsal ended`];
  }
}

function describeFailure({ profile }: RehearsedNode, { state, reason, message }: NodeRecord): string {
  const detail = message === '' ? '' : `: ${joinLines(message)}`;
  if (state === 'FAILED') return `failed with ${reason}${detail}`;
  if (profile === undefined) return 'no profile matches it, and a rehearsal runs no helper';
  const action = state === 'SHUT_DOWN' ? 'shut down' : state.toLowerCase();
  return `${action} by the profile ${profile}${detail}`;
}

/** Names the profiles that would configure a node, but matched none. */
function coverageNotes(results: readonly NodeResult[], { profiles }: ProfileSet): string[] {
  const used = new Set(results.map(({ node }) => node.profile));
  const unused = profiles
    .map(({ settings }) => settings)
    .filter(
      ({ name, refuse, defer, shutdown }) => !used.has(name) && (refuse ?? defer ?? shutdown) === undefined,
    );
  const withTpm = unused.filter(({ match }) => match.tpm !== undefined);
  const withJwt = unused.filter(({ match }) => match.join !== undefined);
  const others = unused.filter(({ match }) => match.tpm === undefined && match.join === undefined);
  const notes: string[] = [];
  if (others.length > 0)
    notes.push(`no node matched ${listOf(others)}; use --identity, --label, --fact or --extension`);
  if (withTpm.length > 0)
    notes.push(
      `a mock node has no TPM, so none can match ${listOf(withTpm)}; use "slipway profiles render --tpm"`,
    );
  if (withJwt.length > 0)
    notes.push(
      `a mock node has no JWT, so none can match ${listOf(withJwt)}; use "slipway profiles render --join"`,
    );
  return notes;
}

function listOf(profiles: readonly { readonly name: string }[]): string {
  const names = profiles.slice(0, maxListedProfiles).map(({ name }) => name);
  const more = profiles.length > names.length ? ` and ${profiles.length - names.length} more` : '';
  return `the ${profiles.length === 1 ? 'profile' : 'profiles'} ${names.join(', ')}${more}`;
}

/** A mock node accepts every path, unlike a real one. */
function pathNotes(confirmed: readonly Confirmed[]): string[] {
  const [example] = confirmed.flatMap(({ delivery, managed }) => {
    const allowed = servicePaths(managed).map((path) => posix.resolve(path));
    return [...delivery.paths, ...delivery.credentials.map(({ name, directory }) => name ?? directory)]
      .filter((path) => path.startsWith('/'))
      .filter((path) => !allowed.some((directory) => isWithin(posix.resolve(path), directory)));
  });
  if (example === undefined) return [];
  return [
    `some paths, such as ${example}, are in no service of their profile; a real node needs them in its agent.yaml, under services or allowed_paths`,
  ];
}

function architectureNotes(confirmed: readonly Confirmed[]): string[] {
  const onArm = confirmed.filter(({ node }) => node.architecture === 'arm64');
  const names = [...new Set(onArm.flatMap(({ node }) => node.profile ?? []))];
  if (names.length === 0) return [];
  const list = listOf(names.map((name) => ({ name })));
  return [
    `agent_release has no amd64 entry in ${list}, so the mock nodes were arm64; an amd64 node would fail`,
  ];
}

function keyNotes(results: readonly NodeResult[], { profiles }: ProfileSet): string[] {
  const failed = results.filter(
    (result) => result.kind === 'NOT_CONFIRMED' && result.record.reason === 'KEY_INVALID',
  );
  const names = new Set(failed.map(({ node }) => node.profile));
  const affected = profiles.filter(
    ({ settings, secretUse }) => names.has(settings.name) && secretUse.standardFiles,
  );
  if (affected.length === 0) return [];
  const list = listOf(affected.map(({ settings }) => settings));
  return [`a placeholder cannot stand for the secret key of supplied_certificate in ${list}`];
}
