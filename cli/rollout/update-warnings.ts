// Warns about the risks that a plan shows, so that the operator can decline the update.

import { kindOfPart } from '../../services/provisioner/offline/codes.ts';
import { ChangeServiceService } from '../../shared/gen/slipway/provisioner/v1/changes.ts';
import { NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { shortChange } from '../../shared/model/change-id.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError } from '../command-error.ts';
import type { Connection } from '../connection/connect.ts';
import { extra, extraTimeoutMs } from '../connection/extra.ts';
import { examples } from '../presentation/describe/attention.ts';
import { blockedPortWarnings, movesToHelperWithoutDryRun, sectionOf } from '../presentation/plan/groups.ts';
import { type Terminal, warnOnce } from '../terminal.ts';
import type { MatchedNode } from './matched-node.ts';

type WarnedNode = Pick<MatchedNode, 'identity' | 'hasLocalEdits' | 'isCloned'>;

const shownNames = 10;

/** Prints the text and the first names, or nothing if there are no names. */
export function warnAbout(text: string, identities: readonly string[], terminal: Terminal): void {
  const names = identities.slice(0, shownNames).map((identity) => printable(identity));
  const more = identities.length > shownNames ? ` and ${identities.length - shownNames} more` : '';
  if (identities.length > 0) warnOnce(terminal, `${text} ${names.join(', ')}${more}`);
}

/** @param identities the machines outside the selection on which a selected profile has failed, or has no result yet */
export function warnAboutFailuresElsewhere(identities: readonly string[], terminal: Terminal): void {
  warnAbout('the same profile has failed, or has no result yet, on', identities, terminal);
}

/**
 * Warns about the nodes that differ, or may differ, from a restored store.
 *
 * @param isNamed true if the command names each node
 */
export function warnAboutRestore(plans: readonly NodePlan[], isNamed: boolean, terminal: Terminal): void {
  const namesWith = (test: (plan: NodePlan) => unknown) => plans.filter(test).map(({ identity }) => identity);
  warnAbout(
    isNamed
      ? 'the update replaces content that is newer than the store on'
      : 'these nodes have content that is newer than the store, so they keep it, and the command fails:',
    namesWith(({ contentUnknown, selected }) => contentUnknown && selected),
    terminal,
  );
  warnAbout(
    'these nodes have not checked in since a restore or a failover, so their plans may be out of date:',
    namesWith(({ notSeenSinceRestore }) => notSeenSinceRestore),
    terminal,
  );
}

/** Warns if filters have kept a published change from some nodes, because any update delivers it. */
export async function warnAboutFilteredChanges(
  { call }: Pick<Connection<unknown>, 'call'>,
  terminal: Terminal,
): Promise<void> {
  const response = await extra(call(ChangeServiceService.listChanges, {}, extraTimeoutMs));
  if (response === undefined || response instanceof CommandError) return;
  const inEffect = response.changes.filter(({ undoneBy }) => undoneBy === '');
  const complete = inEffect.findIndex(({ outOfScope }) => outOfScope === 0);
  const ids = (complete === -1 ? inEffect : inEffect.slice(0, complete))
    .filter(({ published, undoes }) => published && undoes === '')
    .map(({ id }) => shortChange(id));
  if (ids.length === 0) return;
  const [noun, pronoun] = ids.length === 1 ? ['change', 'it'] : ['changes', 'them'];
  warnOnce(
    terminal,
    `filters limited ${noun} ${examples(ids, ids.length)}; this update also delivers ${pronoun} to any selected node that lacks ${pronoun}`,
  );
}

/**
 * Prints one warning for each risk.
 *
 * @param selected the nodes to update
 * @param matching all nodes that the filters match, including those that the update leaves out
 */
export function warnAboutNodes(
  selected: readonly WarnedNode[],
  matching: readonly WarnedNode[],
  plans: ReadonlyMap<string, NodePlan>,
  terminal: Terminal,
): void {
  const warn = (text: string, nodes: readonly WarnedNode[]) =>
    warnAbout(
      text,
      nodes.map(({ identity }) => identity),
      terminal,
    );
  warn(
    'an update that is forced or has other changes overwrites the local edits on',
    selected.filter(({ hasLocalEdits }) => hasLocalEdits),
  );
  const planned = (nodes: readonly WarnedNode[], test: (plan: NodePlan) => boolean) =>
    nodes.filter(({ identity }) => test(plans.get(identity) ?? NodePlan.create()));

  warn(
    'the update removes a certificate from',
    planned(selected, ({ removed }) => removed.some((path) => kindOfPart(path)?.endsWith('_CERTIFICATE'))),
  );
  warn(
    'every file, certificate and key that the helper does not return is removed from',
    planned(selected, movesToHelperWithoutDryRun),
  );
  warn(
    'these nodes have lost their profile, and keep their files; see slipway plan:',
    planned(matching, ({ reason }) => reason === 'PROFILE_LOST'),
  );
  warn(
    'these nodes wait for a secret, and keep their files; see slipway plan:',
    planned(matching, ({ reason }) => reason === 'SECRET_MISSING'),
  );
  warn(
    'these nodes are frozen, and keep their files; see slipway plan:',
    planned(selected, (plan) => sectionOf(plan) === 'FROZEN'),
  );
  warn(
    'no hook could undo a new service if it cut the node off; see slipway plan for',
    planned(selected, ({ effects }) => (effects?.servicesWithoutUndo.length ?? 0) > 0),
  );
  const selectedPlans = selected.flatMap(({ identity }) => plans.get(identity) ?? []);
  for (const text of blockedPortWarnings(selectedPlans)) warnOnce(terminal, text);
  warn(
    'slipway plan predicts a failure for',
    planned(selected, (plan) => sectionOf(plan) === PlanResult.FAILED),
  );
  warn(
    'the same update has already failed on',
    planned(selected, ({ repeatsFailure }) => repeatsFailure),
  );
  warn(
    'an earlier update has no result yet on',
    planned(selected, ({ reason }) => reason === 'UPDATE_UNCONFIRMED'),
  );
  warn(
    'an update reaches only one machine for each of these cloned nodes:',
    matching.filter(({ isCloned }) => isCloned),
  );
}
