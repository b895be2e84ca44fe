// Names the admin that `slipway init` creates.

/**
 * The common name in certs/operator.pem, if that file was first issued for an admin. It is not `admin`, because a
 * colleague may get that name, and a name selects the certificates to revoke and identifies the caller in events.
 */
export const siteAdminName = 'site-admin';

/** Scripts know a new site's admin as `operator`, which earlier releases named it, unless a certificate has that name. */
export function resolveOperatorName(typed: string, known: readonly { readonly name: string }[]): string {
  const isKnown = (wanted: string) => known.some(({ name }) => name === wanted);
  return typed === 'operator' && !isKnown(typed) && isKnown(siteAdminName) ? siteAdminName : typed;
}
