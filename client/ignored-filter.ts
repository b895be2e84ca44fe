// Detects that an older provisioner has ignored a field of a node filter, or the order of a list.

/** Returns the error message, or undefined if the whole filter was applied. */
export function ignoredFilter(
  filter: { readonly expiresBy?: Date | undefined },
  response: { readonly expiryFiltered?: boolean | undefined },
): string | undefined {
  if (filter.expiresBy === undefined || response.expiryFiltered) return undefined;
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
