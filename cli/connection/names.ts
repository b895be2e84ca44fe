// Suggests the full name for a short one, and detects filters that select other nodes than the operator means.

import { NodeFilter, type NodeRecord } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError, UsageError } from '../command-error.ts';
import { extra } from './extra.ts';
import type { PlanApi } from './plan.ts';

type Lister = Pick<PlanApi, 'listNodeRecords'>;

const maxSuggestions = 3;

/** Returns the message suffix `; did you mean x?`, or an empty string if no other name starts with this one. */
export async function suggestName(api: Lister, identity: string): Promise<string> {
  const name = identity.toLowerCase();
  return (await suggestMatching(api, `${name}.*`)) || (await suggestMatching(api, `${name}?*`));
}

/** Returns true if the text is a node's name or its first label. Returns false if the calls fail. */
export async function isNodeName(api: Lister, text: string): Promise<boolean> {
  if (!/^[\w.-]+$/.test(text)) return false;
  const name = text.toLowerCase();
  const found = await Promise.all([name, `${name}.*`].map((match) => firstRecords(api, { match })));
  return found.some((records) => records?.length);
}

/** Returns false if the call fails. */
export async function isFrozen(api: Lister, identity: string): Promise<boolean> {
  const [record] = (await firstRecords(api, { match: identity.toLowerCase() })) ?? [];
  return record?.findings.some(({ code }) => code === 'FROZEN') === true;
}

/**
 * Returns warnings about the filter's effect.
 *
 * @throws UsageError if it excludes a name that no node has, because the intended node would stay selected
 */
export async function checkFilter(api: Lister, filter: NodeFilter): Promise<string[]> {
  const warnings: string[] = [];
  for (const glob of filter.exclude) {
    if ((await firstRecords(api, { match: glob }))?.length !== 0) continue;
    const problem = `the exclusion ${printable(glob)} matches no node`;
    if (!/[*?]/.test(glob)) throw new UsageError(problem + (await suggestName(api, glob)));
    warnings.push(problem);
  }
  return warnings.concat(await unknownProfileWarnings(api, filter));
}

/** After a restore, the site does not know which profile configured a node that was updated after the backup. */
async function unknownProfileWarnings(api: Lister, filter: NodeFilter): Promise<string[]> {
  if (filter.profiles.length === 0 || filter.profiles.includes('')) return [];
  const records = await firstRecords(api, { ...filter, profiles: [''], findings: ['CONDITION_UNKNOWN'] });
  const node = records?.find(({ findings }) => findings.some(({ reason }) => reason === 'NO_DELIVERY'));
  if (node === undefined) return [];
  return [
    `the filter by profile leaves out nodes whose configuration is not stored, such as ${printable(node.identity)}; "slipway plan --finding CONDITION_UNKNOWN" lists them`,
  ];
}

async function suggestMatching(api: Lister, match: string): Promise<string> {
  const names = (await firstRecords(api, { match }))?.map(({ identity }) => identity) ?? [];
  return names.length === 0 ? '' : `; did you mean ${printable(names.join(' or '))}?`;
}

/** Returns undefined if the call fails. */
async function firstRecords(api: Lister, filter: Partial<NodeFilter>): Promise<NodeRecord[] | undefined> {
  const request = { filter: NodeFilter.create(filter), pageSize: maxSuggestions, pageToken: '' };
  const page = await extra(api.listNodeRecords(request));
  return page instanceof CommandError ? undefined : page?.records;
}
