// Names the first few of many nodes.

import { printable } from '../telemetry/printable.ts';

const shownNames = 3;

/** Returns, for example, `a, b, c and 4 more`. */
export function examples(names: readonly string[], total: number): string {
  const shown = names.slice(0, shownNames);
  const more = total > shown.length ? ` and ${(total - shown.length).toLocaleString('en')} more` : '';
  return printable(shown.join(', ')) + more;
}
