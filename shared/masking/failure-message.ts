// Masks or removes the hooks' output in a node's failure message, and keeps the lines that the agent has written.

import {
  maxActivationMessageBytes,
  rollbackFailedPrefix,
  rollbackIncompletePrefix,
} from '../model/activation-failure.ts';
import { keepEnds } from '../text.ts';
import { maskSecrets } from './mask-secrets.ts';

/** Starts the line that stands for output that an agent has withheld. */
export const withheldPrefix = 'The output may contain a secret';

const withheldNote = `${withheldPrefix} that the agent has not masked, so it is only in the agent's log on the node`;

const hookResult = String.raw`(?:exited with code \d{1,3}|was killed by SIG[A-Z\d]+|timed out after [\d.dhms ]+)`;

/**
 * Matches the lines that agents write around hooks' output. They hold no secret, and a mask in such a fixed sentence would
 * reveal the word that it replaces.
 */
const agentLine = new RegExp(
  String.raw`^((?:rollback failed: |before that: )*(?:hooks|services\.[\w-]+)\.[a-z]+ ` +
    String.raw`(?:printed:|(?:did not pass within [\d.dhms ]+; the last attempt )?${hookResult})` +
    String.raw`|(?:rollback failed: )?services\.[\w-]+ stays stopped, because [a-z ',;]+` +
    String.raw`|${withheldPrefix}, so it stays on the node, in \S+(?: An admin can read it with "[\w .-]+")?)$`,
  'm',
);

/** Returns the first line, which describes the failure and has no output of a hook. */
export function summaryOf(message: string): string {
  return message.split('\n', 1)[0] ?? '';
}

/** Masks the values in a failure message. The result stays within the size limit of a report. */
export function maskFailure(message: string, values: readonly string[]): string {
  const summary = summaryOf(message);
  // The pattern captures, so the agent's lines have the odd indexes.
  const output = message
    .slice(summary.length)
    .split(agentLine)
    .map((part, index) => (index % 2 === 1 ? part : maskLines(part, values)));
  const head = agentLine.test(summary) ? summary : maskSecrets(summary, values, true);
  return keepEnds(head + output.join(''), maxActivationMessageBytes);
}

/** Replaces the hooks' output, if there is any, with a note. */
export function withoutOutput(message: string): string {
  const lines = message.split('\n');
  // The failure's own summary follows the list of the files that were not restored.
  const summaryLines = message.startsWith(rollbackIncompletePrefix) ? 2 : 1;
  const isSecondSummary = (line: string) =>
    message.startsWith(rollbackFailedPrefix) && line.startsWith('before that: ');
  const kept = lines.filter(
    (line, index) => index < summaryLines || isSecondSummary(line) || agentLine.test(line),
  );
  if (kept.length === lines.length) return message;
  const summaries = kept.filter((line) => !line.endsWith(' printed:'));
  return keepEnds([...summaries, withheldNote].join('\n'), maxActivationMessageBytes);
}

/** Keeps the line breaks at both ends, which separate the output from the agent's lines. */
function maskLines(part: string, values: readonly string[]): string {
  return part.replace(/[^\n](?:.*[^\n])?/s, (output) => maskSecrets(output, values));
}
