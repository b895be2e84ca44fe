// Converts the CLI's styled text and fields for the page.

import type { Finding } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { severityStyle } from '../../presentation/describe/findings.ts';
import type { Field } from '../../presentation/text/fields.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import { plainText, type Style, type StyledText } from '../../presentation/text/style.ts';
import { formatRoughSpan } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Fact, Tone, TonedText } from '../protocol.ts';

const tones: Readonly<Record<Style, Tone>> = {
  good: 'good',
  bad: 'bad',
  busy: 'warning',
  quiet: 'neutral',
  title: 'neutral',
};

export function toned(styled: StyledText): TonedText {
  const style = typeof styled === 'string' ? undefined : styled.style;
  return { text: plainText(styled), tone: style === undefined ? 'neutral' : tones[style] };
}

/** The findings that make a node failing, although they are only warnings. The API sends no health with a finding. */
const failingWarnings: ReadonlySet<string> = new Set([
  'CLONE_RUNNING',
  'PROVISIONING_FAILED',
  'NODE_REFUSED',
  'PROFILE_LOST',
  'SECRET_MISSING',
  'AGENT_TOO_OLD',
  'UPDATE_BLOCKED',
  'UPDATE_FAILED',
  'AGENT_FELL_BACK',
  'RENEWAL_FAILED',
  'SERVICE_NOT_STOPPED',
  'SERVICE_UNVERIFIED',
  'CREDENTIALS_EXPIRING',
]);

/** Gives a finding of a failing node the colour of that health. */
export function findingTone({ code, severity }: Pick<Finding, 'code' | 'severity'>): Tone {
  return failingWarnings.has(code) ? 'bad' : toned({ text: '', style: severityStyle(severity) }).tone;
}

/** Omits empty lines, and fields without lines. */
export function factsOf(fields: readonly Field[]): Fact[] {
  return fields
    .map(([name, lines]) => ({
      name,
      lines: [lines]
        .flat()
        .map(toned)
        .filter(({ text }) => text !== ''),
    }))
    .filter(({ lines }) => lines.length > 0);
}

/** Turns an enum name such as `SHUT_DOWN` into `Shut down`. */
export function labelOf(name: string): string {
  return capitalise(name.toLowerCase().replaceAll('_', ' '));
}

/** Returns `4 min ago`, or an empty string if the date is unset. */
export function ago(date: Date | undefined, view: View): string {
  if (date === undefined) return '';
  const ms = view.now - date.getTime();
  return ms < 5000 ? 'just now' : `${formatRoughSpan(ms)} ago`;
}
