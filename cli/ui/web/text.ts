// Formats numbers and sentences for the page.

const numbers = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });

export function formatNumber(value: number): string {
  return numbers.format(value);
}

/** Turns one of the CLI's error messages into a sentence. */
export function asSentence(message: string): string {
  const text = message.startsWith('slipway') ? message : message.charAt(0).toUpperCase() + message.slice(1);
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

/** Returns `1 node` or `2,500 nodes`. */
export function count(amount: number, noun: string): string {
  return `${formatNumber(amount)} ${noun}${amount === 1 ? '' : 's'}`;
}
