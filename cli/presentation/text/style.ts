// Maps semantic text styles to ANSI colours. All output must also be clear without colour.

import type { View } from './view.ts';

export type Style = 'good' | 'bad' | 'busy' | 'quiet' | 'title';

/** A plain string has no style. */
export type StyledText = string | { readonly text: string; readonly style: Style | undefined };

const codes: Readonly<Record<Style, string>> = { good: '32', bad: '31', busy: '33', quiet: '2', title: '1' };

/** Returns the text with ANSI codes, or unchanged if colour is off. */
export function colourise(styled: StyledText, { colour }: Pick<View, 'colour'>): string {
  if (typeof styled === 'string') return styled;
  const { text, style } = styled;
  if (!colour || style === undefined || text === '') return text;
  return `\u001b[${codes[style]}m${text}\u001b[0m`;
}

export function plainText(styled: StyledText): string {
  return typeof styled === 'string' ? styled : styled.text;
}

/** Replaces the text and keeps the style. */
export function withText(styled: StyledText, text: string): StyledText {
  return typeof styled === 'string' ? text : { text, style: styled.style };
}
