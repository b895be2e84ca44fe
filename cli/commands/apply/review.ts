// Formats what an admin reads before a revision is published.

import type { PublicationStatus } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type {
  BrokenNode,
  ProposeRevisionResponse,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { shortCommit } from '../../presentation/describe/revisions.js';
import { changeLines } from '../../presentation/plan/lines.js';
import { colourise } from '../../presentation/text/style.js';
import type { View } from '../../presentation/text/view.js';
import { indented } from '../../presentation/text/wrap.js';
import { type Changes, diffLines, fileLines } from './changes.js';
import type { CandidatePlan } from './proposal.js';

export interface Review extends CandidatePlan, Changes {
  readonly proposal: ProposeRevisionResponse;
  readonly commit: string;
  readonly hasFilter: boolean;
  readonly publication: PublicationStatus | undefined;
  /** The nodes that the rollout would update. */
  readonly selected: readonly string[];
}

const maxListedNodes = 10;

export function reviewText(review: Review, isFull: boolean, view: View): string {
  const { plan, diff, files } = review;
  const sections = [
    [headline(review), ...fileLines(files, isFull)],
    titled('Compared with the current revision:', diffLines(diff, isFull)),
    titled(
      'Compared with what the nodes have:',
      plan.nodes.length > 0 ? changeLines(plan, isFull, view) : [],
    ),
    brokenLines(review.broken, isFull, view),
    consequences(review),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => `${lines.join('\n')}\n`)
    .join('\n');
}

function titled(title: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? [title, ...lines] : [];
}

function headline({ proposal: { id, currentId }, commit, publication }: Review): string {
  const name = `Revision ${shortRevision(id)}${commit && ` (commit ${shortCommit(commit)})`}`;
  if (currentId === '') return `${name} is the site's first:`;
  if (currentId !== id) return `${name} replaces ${printable(shortRevision(currentId))}:`;
  return publication?.isRestored
    ? `${name} is the one that was restored. Publish it only if it is your latest revision.`
    : `${name} is current, but is not in use: ${printable(publication?.whyNone ?? '')}`;
}

function brokenLines(broken: readonly BrokenNode[], isFull: boolean, view: View): string[] {
  const reasons = [...new Set(broken.map(({ reason }) => reason))];
  return reasons.flatMap((reason) => {
    const names = broken.filter((node) => node.reason === reason).map(({ identity }) => printable(identity));
    const shown = isFull ? names : names.slice(0, maxListedNodes);
    const more = names.length > shown.length ? ', … (--full lists all)' : '';
    const text = `The revision breaks ${count(names.length, 'configured node')} (${printable(reason)}):`;
    return [colourise({ text, style: 'bad' }, view), ...indented(shown.join(', ') + more, 4, view.columns)];
  });
}

function consequences({ proposal, plan, selected, hasFilter }: Review): string[] {
  const filtered = plan.nodes.filter((node) => node.selected).length - selected.length;
  return [
    `New, waiting and reprovisioned machines receive the revision at once${hasFilter ? ', whatever the filters are' : ''}.`,
    ...proposal.outdatedRollouts.map(
      (id) => `Rollout ${printable(id)} will stop, because the revision changes its remaining nodes.`,
    ),
    ...(hasFilter && plan.updatesEnabled && filtered > 0
      ? [`The filters leave out ${count(filtered, 'node')}. To update them later, apply again.`]
      : []),
    ...(plan.updatesEnabled
      ? []
      : ['Updates need node_keys, which is off. Use "slipway reprovision" afterwards.']),
  ];
}
