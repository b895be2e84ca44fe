// Formats the facts and the file names of a node's last confirmed configuration.

import type { GetDeliveryResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { formatFields } from '../text/fields.ts';
import { colourise } from '../text/style.ts';
import type { View } from '../text/view.ts';
import { truncate } from '../text/wrap.ts';

export type Fact = readonly [name: string, value: string];

export const noDeliveryNote =
  'File names and facts appear after a confirmation, if the site has profiles or node keys.';
export const noFactsNote = 'The facts were empty, or too large to store.';

const maxFactLength = 500;
const maxFactDepth = 8;

/** Returns the sections that `slipway why` adds for `--files` and `--facts`. */
export function deliveryLines(
  { delivery }: GetDeliveryResponse,
  wanted: { readonly files?: true; readonly facts?: true },
  view: View,
): string[] {
  if (delivery === undefined) return ['', noDeliveryNote];
  const section = (title: string, lines: readonly string[]) => [
    '',
    colourise({ text: title, style: 'title' }, view),
    ...lines.map((line) => `  ${line}`),
  ];
  const facts = formatFields(factsOf(delivery.factsJson), { ...view, columns: undefined });
  return [
    ...(wanted.files
      ? section('Files:', delivery.paths.length === 0 ? ['None.'] : delivery.paths.map(printable))
      : []),
    ...(wanted.facts ? section('Facts:', facts.length === 0 ? [noFactsNote] : facts) : []),
  ];
}

/** Returns the facts with nested names joined by dots, safe for a terminal. Invalid JSON has none. */
export function factsOf(json: string): Fact[] {
  try {
    return flatten(JSON.parse(json), '', 0).filter(([name]) => name !== '');
  } catch {
    return [];
  }
}

/** A list of plain values stays on one line. */
function flatten(value: unknown, name: string, depth: number): Fact[] {
  const isNested = (each: unknown) => typeof each === 'object' && each !== null;
  const leaf = (text: string): Fact[] => [
    [truncate(printable(name), maxFactLength), truncate(printable(text), maxFactLength)],
  ];
  if (!isNested(value)) return leaf(String(value));
  if (Array.isArray(value) && !value.some(isNested)) return leaf(value.join(', '));
  if (depth === maxFactDepth) return leaf('…');
  return Object.entries(value).flatMap(([key, each]) =>
    flatten(each, name ? `${name}.${key}` : key, depth + 1),
  );
}
