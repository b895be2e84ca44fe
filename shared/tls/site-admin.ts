// Names the admin that `slipway init` creates.

/**
 * The common name in certs/operator.pem, if that file was first issued for an admin. It is not `admin`, because a
 * colleague may get that name, and a name selects the certificates to revoke and identifies the caller in events.
 */
export const siteAdminName = 'site-admin';
