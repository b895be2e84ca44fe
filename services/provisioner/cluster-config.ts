// The `cluster` settings: schema, validation, and resolution of the database URL and the member name.

import { hostname } from 'node:os';
import { z } from 'zod';
import { duration, flag, hostPort, path, secret, text } from '../../shared/config/fields.js';
import { ConfigError } from '../../shared/config-error.js';
import { readTextFile, TextFileError } from '../../shared/files/text-file.js';
import { defaultPorts } from '../../shared/net/typed-address.js';
import { Secret } from '../../shared/trust/secret.js';
import { urlProblem } from './store/postgres/url.js';

const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/;
const nameFormat = 'a name of 1 to 253 letters, digits, dots, hyphens and underscores';
const maxUrlFileBytes = 65_536;

export const clusterFields = z
  .object({
    /** The PostgreSQL connection URL. Setting it makes this provisioner a member of a cluster. */
    url: secret()
      .superRefine((url, context) => {
        const message = urlProblem(url.reveal());
        if (message !== undefined) context.addIssue({ code: 'custom', message });
      })
      .optional(),
    /** A file that contains the URL. */
    url_file: path().optional(),
    /** This member's name, which must stay the same across restarts; default: the host name. */
    name: text(nameFormat, namePattern).optional(),
    /** The address at which other members reach this member's API. */
    advertise: hostPort(defaultPorts.provisioner).optional(),
    /** How long a silent member keeps its partitions. */
    lease: duration({ min: '1s', max: '5m' }).prefault('3s'),
    /** Declares that only synchronous standbys are promoted, so that the event log keeps its ID in a failover. */
    synchronous_failover: flag().default(false),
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
 * @throws ConfigError if `cluster.url_file` is unusable, or the host name is not a valid member name
 */
export function memberConfigOf(settings: ClusterSettings): MemberConfig | undefined {
  const url = settings.url_file === undefined ? settings.url : readUrlFile(settings.url_file);
  if (url === undefined) return undefined;
  const { name = hostname(), advertise, synchronous_failover: synchronousFailover } = settings;
  if (!namePattern.test(name)) {
    throw problem('cluster.name', `is required: the host name ${JSON.stringify(name)} is not ${nameFormat}`);
  }
  return { url, name, advertise, synchronousFailover, leaseMs: settings.lease };
}

/** Returns a warning for each setting that has no effect without a database. */
export function clusterWarnings(settings: ClusterSettings): string[] {
  if (settings.url !== undefined || settings.url_file !== undefined) return [];
  return (['name', 'advertise', 'synchronous_failover'] as const)
    .filter((key) => settings[key])
    .map((key) => `cluster.${key} has no effect: cluster.url is not set`);
}

function readUrlFile(file: string): Secret {
  // A URL given in place of the path must not be printed.
  if (/postgres(ql)?:\//i.test(file)) {
    throw problem('cluster.url_file', 'expected a path, got a URL; set cluster.url instead');
  }
  let url: string;
  try {
    url = readTextFile(file, maxUrlFileBytes).trim();
  } catch (error) {
    const { message } = error as Error;
    throw problem(
      'cluster.url_file',
      `${file} ${error instanceof TextFileError ? '' : 'cannot be read: '}${message}`,
    );
  }
  const message = url === '' ? 'the file is empty' : urlProblem(url);
  if (message !== undefined) throw problem('cluster.url_file', `${file}: ${message}`);
  return new Secret(url);
}

function problem(setting: string, message: string): ConfigError {
  return new ConfigError('the configuration of provisioner', [{ path: setting, message }]);
}
