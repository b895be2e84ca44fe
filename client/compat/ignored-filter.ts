// Detects that a provisioner before 0.5.0 has ignored a field of a node filter, or the order of a list.
// Remove it when clients stop supporting those provisioners.

/** The fields that a response names in `appliedFilters`. */
const echoedFields = ['profiles', 'findings', 'health', 'data', 'exclude'] as const;

export type EchoedFilter = { readonly [Field in (typeof echoedFields)[number]]: readonly unknown[] };

/** Returns the error message, or undefined if the provisioner has applied the fields that a response echoes. */
export function ignoredFields(
  filter: EchoedFilter,
  { appliedFilters }: { readonly appliedFilters: readonly string[] },
): string | undefined {
  const ignored = echoedFields.filter((name) => filter[name].length > 0 && !appliedFilters.includes(name));
  if (ignored.length === 0) return undefined;
  return `the provisioner is too old to filter nodes by ${ignored.join(' and ')}; upgrade it`;
}

/** Like {@link ignoredFields}, for a list or a count of records, which can also ignore the expiry. */
export function ignoredFilter(
  filter: EchoedFilter & { readonly expiresBy?: Date | undefined },
  response: { readonly expiryFiltered?: boolean | undefined; readonly appliedFilters: readonly string[] },
): string | undefined {
  if (filter.expiresBy === undefined || response.expiryFiltered) return ignoredFields(filter, response);
  return 'the provisioner is too old to filter nodes by the expiry of their credentials; upgrade it';
}

/** Returns the error message, or undefined if the records are in the requested order. */
export function ignoredOrder(
  request: { readonly order?: number | undefined; readonly descending?: boolean | undefined },
  response: { readonly sorted?: boolean | undefined },
): string | undefined {
  if (!(request.order || request.descending) || response.sorted) return undefined;
  return 'the provisioner is too old to sort nodes; upgrade it';
}
