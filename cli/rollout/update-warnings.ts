// Warns about the risks that a plan shows, so that the operator can decline the update.

import { kindOfPart } from '../../services/provisioner/offline/codes.js';
import { NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import { printable } from '../../shared/telemetry/printable.js';
import { movesToHelperWithoutDryRun, sectionOf } from '../presentation/plan/groups.js';
import { type Terminal, warnOnce } from '../terminal.js';
import type { MatchedNode } from './matched-node.js';

const shownNames = 10;

/** Prints the text and the first names, or nothing if there are no names. */
export function warnAbout(text: string, identities: readonly string[], terminal: Terminal): void {
  const names = identities.slice(0, shownNames).map((identity) => printable(identity));
  const more = identities.length > shownNames ? ` and ${identities.length - shownNames} more` : '';
  if (identities.length > 0) warnOnce(terminal, `${text} ${names.join(', ')}${more}`);
}

/**
 * Prints one warning for each risk.
 *
 * @param selected the nodes to update
 * @param matching all nodes that the filters match, including those that the update leaves out
 */
export function warnAboutNodes(
  selected: readonly MatchedNode[],
  matching: readonly MatchedNode[],
  plans: ReadonlyMap<string, NodePlan>,
  terminal: Terminal,
): void {
  const warn = (text: string, nodes: readonly MatchedNode[]) =>
    warnAbout(
      text,
      nodes.map(({ identity }) => identity),
      terminal,
    );
  warn(
    'an update that is forced or has other changes overwrites the local edits on',
    selected.filter(({ hasLocalEdits }) => hasLocalEdits),
  );
  const planned = (nodes: readonly MatchedNode[], test: (plan: NodePlan) => boolean) =>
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
    'no hook could undo a new service if it cut the node off; see slipway plan for',
    planned(selected, ({ effects }) => (effects?.servicesWithoutUndo.length ?? 0) > 0),
  );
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
