// Lists the files that Slipway creates in a site. Mounts, owners, .gitignore, backups and restores follow this table.

import { approvalFileNames, parseApprovals } from '../../services/provisioner/offline/ca-approvals.ts';
import { runMarkerFile } from '../../services/provisioner/offline/run-marker.ts';
import { parseCertificates } from '../../shared/tls/certificate-chain.ts';
import { parseStatements } from '../../shared/trust/ca-statement.ts';
import { decodeToken } from '../../shared/trust/compact-token.ts';

export const services = ['discovery', 'provisioner'] as const;
export type Service = (typeof services)[number];

export const caKinds = ['site', 'node', 'ssh'] as const;
export type CaKind = (typeof caKinds)[number];

/** The version of a file that a restore over an existing site leaves. */
type RestoreRule =
  /** The backup's. */
  | 'backup'
  /** The backup's, with a warning if the site's differs. No rotation changes it, so it also identifies the site. */
  | 'fixed-key'
  /** The site's, if that CA has changed since the backup. */
  | `${CaKind}-ca`
  /** Like `site-ca`, but a damaged file is issued again. */
  | 'issued'
  /** The backup's, with the site's revocations, or its Compose project and volume. */
  | 'merged'
  /** The site's, if it has one. */
  | 'kept';

export interface SiteFile {
  /** Relative to a flat site. */
  readonly path: string;
  /** The service that may read it. With `host`, only commands do, and no container mounts it. */
  readonly reader: Service | 'both' | 'host';
  readonly isSecret: boolean;
  /** Returns false, or throws, if the text is damaged. */
  readonly validate: (text: string) => boolean;
  readonly restore: RestoreRule;
  /** True if `init` uses an existing file, instead of asking for `--force`. */
  readonly isAdopted?: true;
  /** True if a CA rotation creates the file, instead of `init`. A restore can derive it from that rotation. */
  readonly isFromRotation?: true;
}

const isText = (text: string) => text !== '';
const isKey = (text: string) => /-----END [A-Z ]*PRIVATE KEY-----/.test(text);
const isCertificate = (text: string) => parseCertificates(text).length > 0;
const isStatements = (text: string) => Array.isArray(parseStatements(text));
const isApproval = (text: string) => parseApprovals(text) !== undefined;
const isToken = (text: string) => decodeToken(text) !== undefined;

const table = {
  discovery: file('discovery.yaml', 'discovery', 'public', isText, 'backup'),
  provisioner: file('provisioner.yaml', 'provisioner', 'public', isText, 'backup'),
  agent: file('agent.yaml', 'host', 'public', isText, 'backup'),
  helper: file('helper.sh', 'provisioner', 'public', isText, 'backup'),
  profiles: adopted(file('profiles.yaml', 'provisioner', 'public', isText, 'backup')),
  gitignore: adopted(file('.gitignore', 'host', 'public', isText, 'kept')),
  compose: file('docker-compose.yml', 'host', 'public', isText, 'merged'),
  composeEnv: adopted(file('.env', 'host', 'public', isText, 'merged')),
  kubernetesMarker: adopted(file('on-kubernetes.txt', 'host', 'public', isText, 'kept')),
  runMarker: adopted(file(runMarkerFile, 'host', 'public', isText, 'kept')),
  helmValues: adopted(file('helm-values.yaml', 'host', 'public', isText, 'kept')),
  dashboardToken: adopted(file('dashboard.token', 'host', 'secret', isText, 'kept')),

  signingKey: file('site.seed', 'provisioner', 'secret', isText, 'fixed-key'),
  publicKey: file('site.public', 'both', 'public', isText, 'backup'),
  secret: file('provisioning.secret', 'provisioner', 'secret', isText, 'fixed-key'),
  digestKey: file('digest.key', 'provisioner', 'secret', isText, 'fixed-key'),
  revokedTokens: file('revoked-tokens.txt', 'both', 'public', isText, 'merged'),

  siteCa: file('certs/ca.pem', 'both', 'public', isCertificate, 'site-ca'),
  siteCaKey: file('certs/ca-key.pem', 'host', 'secret', isKey, 'site-ca'),
  caStatements: adopted(file('ca-statements.json', 'both', 'public', isStatements, 'site-ca')),
  nodeCa: adopted(file('node-ca.pem', 'provisioner', 'public', isCertificate, 'node-ca')),
  nodeCaKey: adopted(file('node-ca-key.pem', 'provisioner', 'secret', isKey, 'node-ca')),
  sshCaKey: adopted(file('ssh-ca-key.pem', 'provisioner', 'secret', isKey, 'ssh-ca')),
  nodeCaApproval: fromRotation(file(approvalFileNames.node, 'provisioner', 'public', isApproval, 'node-ca')),
  sshCaApproval: fromRotation(file(approvalFileNames.ssh, 'provisioner', 'public', isApproval, 'ssh-ca')),

  token: file('provisioning.jwt', 'provisioner', 'secret', isToken, 'issued'),
  userData: file('cloud-init.yaml', 'host', 'secret', isText, 'issued'),
  discoveryCert: file('certs/discovery.pem', 'discovery', 'public', isCertificate, 'issued'),
  discoveryKey: file('certs/discovery-key.pem', 'discovery', 'secret', isKey, 'issued'),
  provisionerCert: file('certs/provisioner.pem', 'provisioner', 'public', isCertificate, 'issued'),
  provisionerKey: file('certs/provisioner-key.pem', 'provisioner', 'secret', isKey, 'issued'),
  operatorCert: file('certs/operator.pem', 'both', 'public', isCertificate, 'issued'),
  operatorKey: file('certs/operator-key.pem', 'host', 'secret', isKey, 'issued'),
  viewerCert: file('certs/viewer.pem', 'both', 'public', isCertificate, 'issued'),
  viewerKey: file('certs/viewer-key.pem', 'host', 'secret', isKey, 'issued'),
};

/** The Markdown for each file in the manual. */
const descriptions: Readonly<Record<keyof typeof table, string>> = {
  discovery: "Discovery's [settings](configuration.md)",
  provisioner: "The provisioner's settings",
  agent: "A trial agent that writes only below DIR. Commands also read the site's address from it",
  helper: 'In a trial: a starter [helper](../guides/write-a-helper.md)',
  profiles:
    'Example [profiles](../guides/write-profiles.md). A site that publishes has `secrets/` for their secret files',
  gitignore: 'Keeps the secrets [out of git](#the-gitignore-file)',
  compose: 'With `--compose`: the containers and their ports',
  composeEnv: "With `--compose`: the [volume's name](#the-volumes-name)",
  kubernetesMarker: 'With `--kubernetes`: tells commands that the store is not on this host',
  runMarker: 'Appears once the site has run, so that commands do not take a lost store for a new one',
  helmValues: "With `--kubernetes`: the chart's values",
  dashboardToken: "With `--kubernetes`: the dashboard's token",

  signingKey: 'The key that signs tokens',
  publicKey: 'The key that verifies tokens',
  secret: 'The secret in the tokens',
  digestKey: 'The key for the stored secrets and for the digests of delivered files',
  revokedTokens: 'A list of [revoked tokens](../guides/manage-credentials.md#revoke-a-token)',

  siteCa: "The site CA's certificate",
  siteCaKey: "The site CA's key, which you can [keep offline](#keep-the-cas-key-offline)",
  caStatements: 'The signed statements that tell enrolled nodes which site CAs to trust',
  nodeCa: 'The certificate of the CA that issues certificates to nodes',
  nodeCaKey: "The node CA's key",
  sshCaKey: "The SSH host CA's key",
  nodeCaApproval: "After a rotation: the new node CA's approval",
  sshCaApproval: "After a rotation: the new SSH host CA's approval",

  token: 'In a trial: a token with unlimited uses',
  userData: 'In a trial: user data with that token',
  discoveryCert: "Discovery's certificate",
  discoveryKey: "Discovery's key",
  provisionerCert: "The provisioner's certificate",
  provisionerKey: "The provisioner's key",
  operatorCert:
    "The certificate of the site's admin. It has only the operator role if `init` ran without published profiles",
  operatorKey: "The key of the site's admin",
  viewerCert: 'A certificate with the viewer role',
  viewerKey: "The viewer's key",
};

export const siteFiles: readonly SiteFile[] = Object.values(table);

/** The files with their descriptions, for the manual. */
export const describedFiles: readonly (SiteFile & { readonly description: string })[] = Object.entries(
  table,
).map(([name, entry]) => ({ ...entry, description: descriptions[name as keyof typeof table] }));

/** The path of each file, by its name in the table. */
export const sitePaths = Object.fromEntries(
  Object.entries(table).map(([name, { path }]) => [name, path]),
) as Readonly<Record<keyof typeof table, string>>;

/** The directories in which commands create further files. No container mounts them. */
export const siteDirectories = {
  certificates: 'certs',
  /** The progress of each CA rotation, with copies of its old and new keys. */
  rotations: 'certs/rotations',
  /** The copies of files that a command has replaced. */
  replaced: 'replaced',
} as const;

/** Returns the paths of a CA's certificates, if it has any, and of its key. */
export function filesOfCa(kind: CaKind): { readonly bundle?: string; readonly key: string } {
  const key = sitePaths[`${kind}CaKey`];
  return kind === 'ssh' ? { key } : { bundle: sitePaths[`${kind}Ca`], key };
}

function file(
  path: string,
  reader: SiteFile['reader'],
  secrecy: 'secret' | 'public',
  validate: SiteFile['validate'],
  restore: RestoreRule,
): SiteFile {
  return { path, reader, isSecret: secrecy === 'secret', validate, restore };
}

function adopted(entry: SiteFile): SiteFile {
  return { ...entry, isAdopted: true };
}

function fromRotation(entry: SiteFile): SiteFile {
  return { ...adopted(entry), isFromRotation: true };
}
