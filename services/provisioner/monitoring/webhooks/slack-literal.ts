// Formats untrusted text so that neither Slack nor Mattermost finds a mention, a link or markup in it.

import { printable } from '../../../../shared/telemetry/printable.ts';

/**
 * Both products interpret `<!channel>` and `<url|label>` even in a code span. Slack's escapes cannot be used,
 * because Mattermost shows entities in a code span as they are written.
 */
const lookalikes: Readonly<Record<string, string>> = { '<': '‹', '>': '›', '&': '＆', '`': "'" };

/** The punctuation of mentions, channel names, URLs, host names (with the dots of IDNA) and Markdown links. */
const activePunctuation = /[@#~:.\u3002\uff0e\uff61\]](?=\S)/g;

/**
 * Returns the text as a one-line code span, in which Mattermost ignores mentions and links. Slack links URLs and
 * host names there too, so zero-width spaces break them up.
 *
 * @param maxLength the number of characters to keep
 */
export function literal(text: string, maxLength: number): string {
  const characters = [...printable(text.replaceAll(/\s+/g, ' ').trim())];
  const shown = characters.slice(0, maxLength).join('') + (characters.length > maxLength ? '…' : '');
  const inert = shown
    .replaceAll(/[<>&`]/g, (character) => lookalikes[character] ?? '')
    .replaceAll(activePunctuation, '$&\u200b');
  // Two adjacent backticks would not form a span.
  return `\`${inert || ' '}\``;
}
