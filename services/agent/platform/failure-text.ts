// Describes a hook's failure within the size limit of a report.

import {
  type ActivationFailure,
  maxActivationMessageBytes,
} from '../../../shared/model/activation-failure.ts';
import { clip, lastBytes } from '../../../shared/text.ts';
import type { HookName, HookResult, Hooks } from './hooks.ts';

export const maxSummaryBytes = 512;

/** Returns a summary, followed by the output with its secrets masked, unless the output must stay on the node. */
export function describeFailure(
  hooks: Hooks,
  hook: HookName,
  { failure, output }: HookResult,
  activateOutput = '',
): string {
  const summary = clip(`${hooks.settingOf(hook)} ${failure}`, maxSummaryBytes);
  const share = Math.floor((maxActivationMessageBytes - maxSummaryBytes) / 2);
  const lines =
    activateOutput === ''
      ? [output]
      : [
          lastBytes(output, share),
          `${hooks.settingOf('activate')} printed:`,
          lastBytes(activateOutput, share),
        ];
  const printed = lines.filter((line) => line !== '').join('\n');
  if (printed === '') return summary;
  const message = `${summary}\n${printed}`;
  const note = hooks.withhold(message);
  return note === undefined ? hooks.mask(message) : `${summary}\n${note}`;
}

export type Failure = Pick<ActivationFailure, 'message' | 'cause'>;

/** Returns undefined for a step that has no message, because it succeeded. */
export function failureOf(message: string | undefined, cause?: Failure['cause']): Failure | undefined {
  return message === undefined ? undefined : { message, cause };
}
