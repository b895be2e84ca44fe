// Defines when a mode, an owner or a group returns to its earlier value. The agent and the plan apply the same rule.
// installation.proto documents the properties. Records keep them whole, so their names are a stored format.

import { posix } from 'node:path';
import * as z from 'zod';

export const attributeNames = ['mode', 'owner', 'group'] as const;

export type AttributeName = (typeof attributeNames)[number];

const earlierAttributeSchema = z.object({
  path: z.string().regex(/^\/\P{Cc}*$/u),
  attribute: z.enum(attributeNames),
  value: z.int().optional(),
  protectsData: z.boolean(),
});

export type EarlierAttribute = z.output<typeof earlierAttributeSchema>;

export interface EarlierAttributes {
  readonly items: EarlierAttribute[];
  readonly truncated: boolean;
}

const maxBytes = 16_384;

/** Keeps the valid items up to the size limit. Returns undefined if there is nothing to report. */
export function boundEarlierAttributes(
  candidates: readonly unknown[],
  wasTruncated = false,
): EarlierAttributes | undefined {
  const items: EarlierAttribute[] = [];
  let bytes = 0;
  for (const candidate of candidates) {
    bytes += Buffer.byteLength(JSON.stringify(candidate));
    if (bytes > maxBytes) break;
    const { data } = earlierAttributeSchema.safeParse(candidate);
    if (data !== undefined) items.push(data);
  }
  const truncated = wasTruncated || items.length < candidates.length;
  return items.length > 0 || truncated ? { items, truncated } : undefined;
}

/** The attributes that a configuration sets, by absolute path. A directory's path ends with a slash. */
export type SetAttributes = ReadonlyMap<string, readonly AttributeName[]>;

/** Returns a test for whether a profile's configuration resets an attribute that Slipway has set before. */
export function resetRule(configured: SetAttributes): (earlier: Omit<EarlierAttribute, 'value'>) => boolean {
  const parents = new Set([...configured.keys()].flatMap(parentsOf));
  return ({ path, attribute, protectsData }) => {
    const attributes = configured.get(path);
    if (attributes !== undefined) return !attributes.includes(attribute);
    // A dropped file that stays in place still has Slipway's content, which its attributes may protect.
    if (!path.endsWith('/')) return false;
    // Resetting a directory that the profile no longer uses would expose the data that stays in it.
    return !protectsData || parents.has(path);
  };
}

function parentsOf(path: string): string[] {
  const parent = posix.dirname(path);
  return parent === posix.dirname(parent) ? [] : [`${parent}/`, ...parentsOf(parent)];
}
