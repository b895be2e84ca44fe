// Reads, merges and serialises facts. Maps and big integers keep key order and large numbers intact.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { LineCounter, parseDocument } from 'yaml';
import { whitespaceWarnings } from '../../../shared/config/whitespace.ts';
import { messageOf } from '../../../shared/errors.ts';
import { readTextFile } from '../../../shared/files/text-file.ts';
import { allFacts, missingFactsKey } from '../../../shared/model/missing-facts.ts';

export type FactMap = Map<string, unknown>;

/** Keeps the inventory well below the provisioner's default max_inventory of 4 MiB. */
const maxTotalBytes = 2 ** 20;

/**
 * Merges the JSON and YAML files in a directory, in the order of their names. A file that cannot be used is
 * skipped with a warning, and marks all facts as missing.
 */
export function readCustomFacts(directory: string, warn: (message: string) => void): FactMap {
  const facts: FactMap = new Map();
  let isPartial = false;
  const skip = (message: string) => {
    warn(message);
    isPartial = true;
  };
  let remainingBytes = maxTotalBytes;
  for (const name of listFactFiles(directory, existsSync(directory) ? skip : warn)) {
    const path = join(directory, name);
    try {
      const parsed = parseFacts(
        readTextFile(path, maxTotalBytes, { regularOnly: true, strictEncoding: true }),
      );
      const bytes = Buffer.byteLength(stringifyFacts(parsed));
      if (bytes > remainingBytes) throw new Error('the files in facts_dir exceed 1 MiB in total');
      remainingBytes -= bytes;
      mergeFacts(facts, parsed);
    } catch (error) {
      skip(`facts_dir: skipped ${path}: ${messageOf(error)}`);
    }
  }
  if (isPartial) facts.set(missingFactsKey, [allFacts]);
  return facts;
}

function listFactFiles(directory: string, warn: (message: string) => void): string[] {
  try {
    return readdirSync(directory)
      .filter((name) => /^[^.].*\.(?:json|ya?ml)$/i.test(name))
      .sort();
  } catch (error) {
    warn(`facts_dir: cannot list ${directory}: ${messageOf(error)}`);
    return [];
  }
}

/**
 * Parses YAML, which includes JSON. An empty document has no facts.
 *
 * @throws Error if the text is invalid or its top level is not a map
 */
export function parseFacts(text: string): FactMap {
  const lineCounter = new LineCounter();
  const options = {
    lineCounter,
    intAsBigInt: true,
    stringKeys: true,
    uniqueKeys: false,
    merge: true,
    prettyErrors: false,
  };
  // YAML does not allow the tab indentation that JSON does.
  const source = text.trimStart().startsWith('{') ? text.replaceAll(/^[ \t]+/gm, ' ') : text;
  const document = parseDocument(source, options);
  const [error] = document.errors;
  const invalid = (why: string) => new Error([why, ...whitespaceWarnings(source)].join('; '));
  if (error !== undefined) throw invalid(`line ${lineCounter.linePos(error.pos[0]).line}: ${error.message}`);
  const facts: unknown = document.toJS({ mapAsMap: true }) ?? new Map();
  if (!(facts instanceof Map)) throw invalid('expected a map of facts at the top level');
  return facts;
}

/** Merges `source` into `target`. Maps are merged recursively, and any other value replaces the old one. */
export function mergeFacts(target: FactMap, source: FactMap): void {
  for (const [name, value] of source) {
    const existing = target.get(name);
    if (!(existing instanceof Map && value instanceof Map)) {
      target.set(name, value);
      continue;
    }
    // A YAML alias may share the existing map with another fact, so the merge goes into a copy.
    const merged = new Map(existing);
    mergeFacts(merged, value);
    target.set(name, merged);
  }
}

export function stringifyFacts(value: unknown): string {
  if (typeof value === 'bigint') return value.toString();
  if (Array.isArray(value)) return `[${value.map(stringifyFacts).join(',')}]`;
  if (!(value instanceof Map)) return JSON.stringify(value) ?? 'null';
  return `{${[...value].map(([name, member]) => `${JSON.stringify(String(name))}:${stringifyFacts(member)}`).join(',')}}`;
}
