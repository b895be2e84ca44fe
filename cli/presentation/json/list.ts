// Streams a paginated response as one JSON document, so that long lists need not fit in memory.

import type { Terminal } from '../../terminal.ts';
import type { MessageCodec } from './document.ts';
import { indentation, jsonText } from './print.ts';

export interface JsonListPrinter<T> {
  /** Prints the items of a page. The first page also supplies the fields that precede the list. */
  add(page: T): void;
  /** Prints the items of the last page and the fields that follow the list, and closes the document. */
  end(last: T): void;
  /** Resolves when the output buffer has drained. Undefined if it is not full. */
  drained(): Promise<void> | undefined;
}

/**
 * @param name the full message name, such as `slipway.provisioner.v1.ListHostsResponse`
 * @param list the name of the repeated field, such as `hosts`
 */
export async function openList<T>(
  name: string,
  codec: MessageCodec<T>,
  list: string,
  { out, drained }: Pick<Terminal, 'out' | 'drained'>,
): Promise<JsonListPrinter<T>> {
  const { toDocument } = await import('./document.ts');
  let hasStarted = false;
  let isEmpty = true;
  const add = (page: T): Parts => {
    const parts = partsOf(toDocument(name, codec, page), list);
    const { before, items } = parts;
    const head = hasStarted
      ? ''
      : `{\n${before.map((field) => `${field},\n`).join('')}${indentation}"${list}": [`;
    const first = isEmpty && items.length > 0 ? '\n' : '';
    const separator = isEmpty || items.length === 0 ? '' : ',\n';
    out(head + first + separator + items.join(',\n'));
    hasStarted = true;
    isEmpty &&= items.length === 0;
    return parts;
  };
  return {
    add: (page) => void add(page),
    end: (last) => {
      const { after } = add(last);
      const fields = after.map((field) => `,\n${field}`).join('');
      out(`${isEmpty ? '' : `\n${indentation}`}]${fields}\n}\n`);
    },
    drained,
  };
}

/** Prints all pages and closes the document. */
export async function printPages<T>(pages: AsyncIterable<T>, list: JsonListPrinter<T>): Promise<void> {
  let last: T | undefined;
  for await (const page of pages) {
    if (last !== undefined) list.add(last);
    last = page;
    await list.drained();
  }
  if (last !== undefined) list.end(last);
}

/** Indented JSON text of the list's items, and of the fields before and after the list. */
interface Parts {
  readonly before: readonly string[];
  readonly items: readonly string[];
  readonly after: readonly string[];
}

function partsOf(document: unknown, list: string): Parts {
  const fields = Object.entries(document as object);
  const listIndex = fields.findIndex(([name]) => name === list);
  const items: readonly unknown[] = fields[listIndex]?.[1];
  const text = ([name, value]: [string, unknown]) => indented(`"${name}": ${jsonText(value)}`, 1);
  return {
    before: fields.slice(0, listIndex).map(text),
    items: items.map((item) => indented(jsonText(item), 2)),
    after: fields.slice(listIndex + 1).map(text),
  };
}

function indented(text: string, levels: number): string {
  const margin = indentation.repeat(levels);
  return margin + text.replaceAll('\n', `\n${margin}`);
}
