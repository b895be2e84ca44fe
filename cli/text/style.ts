// Colours: what a text means to whoever looks for trouble. Where there are none, the text says it alone.

import type { View } from './view.js';

export type Style = 'good' | 'bad' | 'busy' | 'quiet' | 'title';

/** Text with its meaning; text alone has none. */
export type StyledText = string | { readonly text: string; readonly style: Style | undefined };

const codes: Readonly<Record<Style, string>> = { good: '32', bad: '31', busy: '33', quiet: '2', title: '1' };

/** @returns the text in the colour of its meaning; as it is where there are to be no colours */
export function colourise(styled: StyledText, { colour }: Pick<View, 'colour'>): string {
  if (typeof styled === 'string') return styled;
  const { text, style } = styled;
  if (!colour || style === undefined || text === '') return text;
  return `\u001b[${codes[style]}m${text}\u001b[0m`;
}

/** @returns the text alone */
export function plainText(styled: StyledText): string {
  return typeof styled === 'string' ? styled : styled.text;
}

/** Another text of the same meaning. */
export function withText(styled: StyledText, text: string): StyledText {
  return typeof styled === 'string' ? text : { text, style: styled.style };
}
