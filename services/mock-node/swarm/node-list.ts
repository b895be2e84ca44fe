// Parses the files of --nodes-file, which lists each node with its labels, and of --facts-file.

import * as z from 'zod';
import { identityField, labelsField } from '../../../shared/agent/fields.ts';
import { architectures } from '../../../shared/agent/state/managed-settings.ts';
import { messageOf } from '../../../shared/errors.ts';
import { readTextFile } from '../../../shared/files/text-file.ts';
import { isMap } from '../../../shared/json.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { Machine } from '../platform/agent-facts.ts';

/** The nodes in a mock node's `--nodes-file`. @limit agent Exit code 2. */
export const maxNodes = 200_000;
/** A mock node's `--nodes-file`. @limit agent Exit code 2. */
const maxNodeListBytes = 16 * 2 ** 20;
// As for the facts_dir of a real agent.
/** A mock node's `--facts-file`, or the facts of `demo --profiles`. @limit agent Exit code 2. */
export const maxFactsBytes = 2 ** 20;

const size = `expected a list of 1 to ${maxNodes} nodes`;
const nodeList = z
  .array(
    z.strictObject({
      identity: identityField,
      labels: labelsField.default({}),
      architecture: z.enum(architectures).default('amd64'),
    }),
    size,
  )
  .min(1, size)
  .max(maxNodes, size);

/** @throws Error with the first problem */
export function readNodeList(path: string): Machine[] {
  const { data: nodes, error } = nodeList.safeParse(readJson(path, maxNodeListBytes));
  if (nodes === undefined) {
    const { path: [index, ...keys] = [], message = '' } = error.issues[0] ?? {};
    const place = typeof index === 'number' ? [`node ${index + 1}`, ...keys.map(String)] : [];
    throw new Error(printable([path, ...place, message].join(': ')));
  }
  const seen = new Set<string>();
  for (const { identity } of nodes) {
    if (seen.has(identity)) throw new Error(`${printable(path)}: ${identity} is listed twice`);
    seen.add(identity);
  }
  return nodes;
}

/** @throws Error if the file is unreadable, too large or not a JSON object */
export function readFactsFile(path: string): Readonly<Record<string, unknown>> {
  const facts = readJson(path, maxFactsBytes);
  if (!isMap(facts)) throw new Error(`${printable(path)}: expected a JSON object`);
  return facts;
}

function readJson(path: string, maxBytes: number): unknown {
  try {
    return JSON.parse(readTextFile(path, maxBytes, { strictEncoding: true }));
  } catch (cause) {
    throw new Error(printable(`${path}: ${messageOf(cause)}`), { cause });
  }
}
