// The `cluster` settings: schema, validation, and resolution of the database URL and the member name.

import { hostname } from 'node:os';
import * as z from 'zod';
import { duration, flag, hostPort, secret, secretPath, text } from '../../../shared/config/fields.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { messageOf } from '../../../shared/errors.ts';
import { readTextFile, TextFileError, type TextOptions } from '../../../shared/files/text-file.ts';
import { parseHostPort, parseIp } from '../../../shared/net/addresses.ts';
import { defaultPorts } from '../../../shared/net/typed-address.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { readTlsFiles } from '../state/store/postgres/tls-files.ts';
import { describeUrl, parametersOf, urlProblem } from '../state/store/postgres/url.ts';
import { urlWarnings } from '../state/store/postgres/url-warnings.ts';

const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/;
const nameFormat = 'a name of 1 to 253 letters, digits, dots, hyphens and underscores';
/** The file in `cluster.url_file`. @limit store A configuration error. */
const maxUrlFileBytes = 65_536;

export const clusterFields = z
  .object({
    url: secret()
      .superRefine((url, context) => {
        const message = urlProblem(url.reveal());
        if (message !== undefined) context.addIssue({ code: 'custom', message });
      })
      .optional()
      .describe(
        'The URL of a PostgreSQL primary, version 15 or later, which makes this provisioner a member of ' +
          'a cluster: `postgres://slipway:PASSWORD@db.example.net/slipway`. Percent-encode the password. ' +
          'The URL may name several servers and TLS settings. Without `sslmode`, a server on another host ' +
          'needs a certificate from a trusted CA. Each `site` has its own schema, so sites may share a database.',
      ),
    url_file: secretPath()
      .optional()
      .describe(
        'A file with the URL, as an alternative to `cluster.url`. Each new connection rereads it, but ' +
          'another host or database needs a restart.',
      ),
    name: text(nameFormat, namePattern)
      .optional()
      .meta({
        description:
          "This member's name: up to 253 letters, digits, dots, hyphens and underscores. It must be " +
          'unique, and stay the same across restarts.',
        defaultText: 'the host name',
      }),
    advertise: hostPort(defaultPorts.provisioner)
      .refine(
        (address) => parseIp(parseHostPort(address).host)?.range() !== 'unspecified',
        'expected an address that other members can dial, got a wildcard address',
      )
      .optional()
      .describe(
        "The address at which other members reach this member's API. Without it, they use `listen`, " +
          'with the host name in place of `0.0.0.0` or `[::]`.',
      ),
    lease: duration({ min: '1s', max: '5m' })
      .prefault('3s')
      .describe(
        'How long a silent member keeps its partitions. A member that cannot renew its lease stops ' +
          'starting runs after two thirds of this time. A longer lease tolerates a slower database but ' +
          'delays a takeover.',
      ),
    synchronous_failover: flag()
      .default(false)
      .describe(
        "Keep the event log's ID when a standby is promoted. Set it only if every standby that can be " +
          'promoted is synchronous.',
      ),
  })
  .prefault({});

export type ClusterSettings = Readonly<z.output<typeof clusterFields>>;

/** The resolved settings of a cluster member. */
export interface MemberConfig {
  readonly url: Secret;
  readonly name: string;
  readonly advertise: string | undefined;
  readonly synchronousFailover: boolean;
  readonly leaseMs: number;
}

/**
 * Returns undefined if no cluster is configured.
 *
 * @throws ConfigError if `cluster.url_file` or a TLS file in the URL is unusable, or the host name is not a valid member name
 */
export function memberConfigOf(settings: ClusterSettings): MemberConfig | undefined {
  const url = settings.url_file === undefined ? settings.url : new UrlFile(settings.url_file);
  if (url === undefined) return undefined;
  try {
    readTlsFiles(parametersOf(url.reveal()), {});
  } catch (error) {
    throw problem(settings.url_file === undefined ? 'cluster.url' : 'cluster.url_file', messageOf(error));
  }
  const { name = hostname(), advertise, synchronous_failover: synchronousFailover } = settings;
  if (!namePattern.test(name)) {
    throw problem('cluster.name', `is required: the host name ${JSON.stringify(name)} is not ${nameFormat}`);
  }
  return { url, name, advertise, synchronousFailover, leaseMs: settings.lease };
}

/** Returns a warning for each setting, URL parameter and libpq variable that has no effect. */
export function clusterWarnings(
  settings: ClusterSettings,
  member: MemberConfig | undefined,
  env: NodeJS.ProcessEnv,
): string[] {
  if (member !== undefined) {
    const setting = settings.url_file === undefined ? 'cluster.url' : 'cluster.url_file';
    return urlWarnings(member.url.reveal(), env).map((warning) => `${setting}: ${warning}`);
  }
  return (['name', 'advertise', 'synchronous_failover'] as const)
    .filter((key) => settings[key])
    .map((key) => `cluster.${key} has no effect: cluster.url is not set`);
}

/** Removes PGPASSWORD if it is the member's password. That variable applies if the URL has none. */
export function withoutDatabasePassword(
  env: NodeJS.ProcessEnv,
  member: MemberConfig | undefined,
): NodeJS.ProcessEnv {
  const { PGPASSWORD: password, ...others } = env;
  return member !== undefined && parametersOf(member.url.reveal(), env).password === password ? others : env;
}

/**
 * Rereads the file for each use, so that the password can be rotated without a restart. Keeps the previous URL if the
 * file is invalid or names another database, because all of a member's connections must reach the same one.
 */
class UrlFile extends Secret {
  readonly #file: string;
  #url: string;

  /** @throws ConfigError */
  constructor(file: string) {
    const url = readUrlFile(file);
    super(url);
    this.#file = file;
    this.#url = url;
  }

  override reveal(): string {
    try {
      // A pipe cannot be read twice.
      const url = readUrlFile(this.#file, { regularOnly: true });
      if (describeUrl(url) === describeUrl(this.#url)) this.#url = url;
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
    }
    return this.#url;
  }
}

/** Returns the validated URL. @throws ConfigError */
export function readUrlFile(file: string, options?: TextOptions): string {
  // A URL given in place of the path must not be printed.
  if (/postgres(ql)?:\//i.test(file)) {
    throw problem('cluster.url_file', 'expected a path, got a URL; set cluster.url instead');
  }
  let url: string;
  try {
    url = readTextFile(file, maxUrlFileBytes, options).trim();
  } catch (error) {
    const { message } = error as Error;
    throw problem(
      'cluster.url_file',
      `${file} ${error instanceof TextFileError ? '' : 'cannot be read: '}${message}`,
    );
  }
  const message = url === '' ? 'the file is empty' : urlProblem(url);
  if (message !== undefined) throw problem('cluster.url_file', `${file}: ${message}`);
  return url;
}

function problem(setting: string, message: string): ConfigError {
  return new ConfigError('the configuration of provisioner', [{ path: setting, message }]);
}
