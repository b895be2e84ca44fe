// Describes a hook's failure within the size limit of a report.

import type { ActivationFailure } from '../../../shared/model/activation-failure.js';
import { clip } from '../../../shared/text.js';
import { lastBytes } from './hook-output.js';
import type { HookName, HookResult, Hooks } from './hooks.js';

/** The limit of ActivationFailure.message in registry.proto. */
export const maxMessageBytes = 2_048;
export const maxSummaryBytes = 512;

/** Shortens a failure to half of a message, keeping its first line and the end of the output. */
export function halve(failure: string): string {
  const [firstLine = '', ...output] = failure.split('\n');
  const summary = clip(firstLine, maxSummaryBytes);
  const room = maxMessageBytes / 2 - Buffer.byteLength(summary) - 2;
  return `${summary}\n${lastBytes(output.join('\n'), room)}`.trim();
}

/** Returns a summary, followed by the output unless that must stay on the node. */
export function describeFailure(
  hooks: Hooks,
  hook: HookName,
  { failure, output }: HookResult,
  activateOutput = '',
): string {
  const summary = clip(`${hooks.settingOf(hook)} ${failure}`, maxSummaryBytes);
  const share = Math.floor((maxMessageBytes - maxSummaryBytes) / 2);
  const lines =
    activateOutput === ''
      ? [output]
      : [
          lastBytes(output, share),
          `${hooks.settingOf('activate')} printed:`,
          lastBytes(activateOutput, share),
        ];
  const printed = lines.filter((line) => line !== '').join('\n');
  return printed === '' ? summary : `${summary}\n${hooks.withhold(`${summary}\n${printed}`) ?? printed}`;
}

export type Failure = Pick<ActivationFailure, 'message' | 'cause'>;

/** Returns undefined for a step that has no message, because it succeeded. */
export function failureOf(message: string | undefined, cause?: Failure['cause']): Failure | undefined {
  return message === undefined ? undefined : { message, cause };
}
