// Formats what `slipway identity open` prints after a restore: each difference, and the commands that settle it.

import type { PendingMachine } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import type { CommandOf } from '../../connection/options.ts';
import type { View } from '../../presentation/text/view.ts';
import { wrap } from '../../presentation/text/wrap.ts';
import { type Differences, maxNamed, type SomeNodes } from './differences.ts';

export interface RestoredSite {
  readonly isClosed: boolean;
  readonly isPublishing: boolean;
  /** True if the current revision is still the restored one, and the operator has not accepted it. */
  readonly needsApply: boolean;
}

/** A sentence is wrapped, and a command is not, so that it can be copied. */
type Line = string | { readonly command: string };

const noDifference =
  'Every node in the store has checked in, and none differs from it. If a node has joined since, "slipway status" shows it once it reports.';

export function restoreReport(
  differences: Differences,
  site: RestoredSite,
  commandOf: CommandOf,
  view: View,
): string {
  const command = (...words: string[]): Line => ({ command: commandOf(...words) });
  const { joined, newer, notSeen, isComplete } = differences;
  const isSame = isComplete && joined.length + newer.count + notSeen.count === 0;
  const sections = [
    site.isClosed ? firstSteps(site, command) : [],
    joinedSection(joined, command),
    newerSection(differences, site, command),
    notSeenSection(notSeen, command),
    isSame ? [noDifference] : [],
  ];
  const format = (line: Line) =>
    typeof line === 'string' ? wrap(printable(line), view.columns) : [`  ${printable(line.command)}`];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => `${lines.flatMap(format).join('\n')}\n\n`)
    .join('');
}

type Command = (...words: string[]) => Line;

function firstSteps({ isPublishing, needsApply }: RestoredSite, command: Command): Line[] {
  const revocations = [
    'The store was restored, has failed over or was damaged, so it may lack later changes. No node reveals a lost revocation or retirement, so repeat those first. Also revoke the limited tokens that were used since, because they have regained those uses:',
    command('token', 'revoke', 'TOKEN'),
    command('operator', 'revoke', 'NAME'),
    command('identity', 'retire', 'NAME'),
    'The site may not know an operator who was added since, but that certificate works. Pass its file or key hash instead of NAME. If you have neither, replace the site CA with "slipway ca rotate site".',
  ];
  const effect =
    'Once the site is open, new and reprovisioned machines get the restored secrets and profiles, and renewals can deliver the restored certificate names.';
  if (!isPublishing)
    return [...revocations, `${effect} Repeat any later edits of those, and of the settings.`];
  return [
    ...revocations,
    `${effect} Repeat any later changes of those, and of the settings:`,
    command('secret', 'set', 'NAME'),
    ...(needsApply ? [command('apply')] : []),
  ];
}

function joinedSection(joined: readonly PendingMachine[], command: Command): Line[] {
  if (joined.length === 0) return [];
  const approvals = joined
    .slice(0, maxNamed)
    .map(({ refusal }) =>
      command('identity', 'approve', refusal?.identity ?? '', refusal?.nodeKey ?? 'FINGERPRINT'),
    );
  return [
    `Joined or replaced since the backup: ${count(joined.length, 'node')}. A node gets no renewals until you approve it. Any machine can make this claim, so first compare each key with "slipway agent status" on the machine:`,
    ...approvals,
    ...(joined.length > maxNamed ? ['This lists all of them:', command('identity', 'pending')] : []),
    'Then run "slipway identity open" again, because the store also lacks their content. An ephemeral node that you do not approve is provisioned again once the site is open.',
  ];
}

function newerSection(
  { newer, secrets }: Differences,
  { isPublishing }: RestoredSite,
  command: Command,
): Line[] {
  if (newer.count === 0) return [];
  const which = secrets.length > 0 ? ` The secrets in use there are: ${secrets.join(', ')}.` : '';
  const repeat = isPublishing
    ? 'set the latest secrets and applied the latest profiles'
    : 'repeated your edits';
  return [
    `Newer content or secrets than the store has: ${describe(newer)}.${which} Only a command that names a node replaces its content, so others, such as apply, fail on it. Once you have ${repeat}, run:`,
    command('update', ...newer.names),
    ...listAll(newer, 'CONTENT_UNKNOWN', command),
  ];
}

function notSeenSection(notSeen: SomeNodes, command: Command): Line[] {
  if (notSeen.count === 0) return [];
  return [
    `Not heard from yet: ${describe(notSeen)}. A running node checks in within about five minutes, and so does one that has joined since. "slipway status" then shows whether it differs. Retire a node that is gone for good.`,
    ...listAll(notSeen, 'NOT_SEEN_SINCE_RESTORE', command),
  ];
}

function describe({ count: total, names }: SomeNodes): string {
  return names.join(', ') + (total > names.length ? ` and ${total - names.length} more` : '');
}

function listAll({ count: total, names }: SomeNodes, finding: string, command: Command): Line[] {
  return total > names.length ? ['This lists all of them:', command('fleet', '--finding', finding)] : [];
}
