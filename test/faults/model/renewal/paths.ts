// The files that the site delivers, relative to the root of a node's disk.

export const paths = {
  motd: 'etc/motd',
  issue: 'etc/issue',
  token: 'server.jwt',
  seed: 'server.seed',
  ssh: 'etc/ssh/ssh_host_ed25519_key-cert.pub',
  firewall: 'etc/firewall',
  proxy: 'etc/proxy',
  password: 'etc/proxy/password',
  siteCertificate: 'etc/proxy/site.pem',
  clientCertificate: 'etc/proxy/client.pem',
} as const;

/** The unnamed certificate moves between these. */
export const tlsDirectories = ['etc/tls', 'srv/tls'] as const;

/** Named certificates, each in one file with its key. */
export const proxyCertificates = [paths.siteCertificate, paths.clientCertificate] as const;

export const certificatePaths: readonly string[] = [
  ...tlsDirectories.map((directory) => `${directory}/cert.pem`),
  ...proxyCertificates,
];
