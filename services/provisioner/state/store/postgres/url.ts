// Parses and validates PostgreSQL connection URLs in libpq's format, without revealing their password.

/** The characters of `cluster.url`. @limit store A configuration error. */
const maxUrlLength = 4_096;
const expected = 'expected a URL such as postgres://slipway:PASSWORD@db.example.net:5432/slipway';
const encodingHint = 'percent-encode @, :, /, ?, # and % in the password';
const urlPattern = /^postgres(?:ql)?:\/\/(?:([^/?:]*)(?::([^/?]*))?@)?([^/?@]*)(?:\/([^?]*))?(?:\?(.*))?$/;
const serverPattern = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d*))?$/;

/** The supported parameters, each with the variable that supplies it if the URL does not. */
export const variableOf = {
  host: 'PGHOST',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  fallback_application_name: undefined,
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslpassword: undefined,
  sslnegotiation: 'PGSSLNEGOTIATION',
  // The rest come from node-postgres.
  ssl: undefined,
  uselibpqcompat: undefined,
  statement_timeout: undefined,
  lock_timeout: undefined,
  idle_in_transaction_session_timeout: undefined,
  query_timeout: undefined,
} as const;

/** No value is empty. */
export type UrlParameters = { readonly [Name in keyof typeof variableOf]?: string };

export interface Server {
  /** A name, an IP address or the directory of a Unix socket. */
  readonly host: string;
  readonly port: number;
}

/** Returns why `text` is not a usable connection URL, or undefined if it is. The result never quotes `text`. */
export function urlProblem(text: string): string | undefined {
  if (text.length > maxUrlLength)
    return `the URL has ${text.length} characters; the limit is ${maxUrlLength}`;
  if (!/^postgres(ql)?:\/\//.test(text)) {
    const hint = /^\w+\s*=/.test(text) ? '; the keyword=value form is not supported' : '';
    return `${expected}, got a value with another beginning${hint}`;
  }
  if (/[\s\p{Cc}]/u.test(text))
    return `${expected}, got a value with a space, line break or control character`;
  const parameters = parse(text);
  const [, , , , path = '', query = ''] = urlPattern.exec(text) ?? [];
  // An unencoded / ? or # ends the authority early, so part of the password would be taken for the host and logged.
  if (parameters === undefined || text.includes('#') || path.includes('@') || /^[^=]*@/.test(query))
    return `${expected}, got a malformed URL; ${encodingHint}`;
  // The database name is logged, so it must not contain parameters such as a password.
  if (path.includes('=')) return `${expected}, got = in the database name; start the parameters with ?`;
  const servers = serversOf(parameters);
  if (!servers.every(({ port }) => port >= 1 && port <= 65_535))
    return `${expected}, got a port that is not a number from 1 to 65535`;
  const ports = parameters.port?.split(',').length ?? 1;
  if (ports > 1 && ports !== servers.length)
    return `the URL has ${ports} ports for ${servers.length} hosts; give one port, or one for each host`;
  return undefined;
}

/** Returns the URL's parameters, with defaults from `env`. `text` must have passed {@link urlProblem}. */
export function parametersOf(text: string, env: NodeJS.ProcessEnv = {}): UrlParameters {
  const defaults = Object.entries(variableOf).map(([name, variable]) => [name, variable && env[variable]]);
  return { ...withoutEmpty(Object.fromEntries(defaults)), ...parse(text) };
}

/** Returns the URL's query, including unsupported parameters. */
export function queryOf(text: string): string {
  return urlPattern.exec(text)?.[5] ?? '';
}

/** Returns at least one server. */
export function serversOf({ host = '', port = '' }: UrlParameters): Server[] {
  const ports = port.split(',');
  return host.split(',').map((name, index) => ({
    host: name || 'localhost',
    port: Number.parseInt((ports[index] ?? ports[0]) || '5432', 10),
  }));
}

export function describeServer({ host, port }: Server): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** Returns `host:port/database` for messages. `text` must have passed {@link urlProblem}. */
export function describeUrl(text: string, env?: NodeJS.ProcessEnv): string {
  const parameters = parametersOf(text, env);
  const { dbname } = parameters;
  return `${serversOf(parameters).map(describeServer).join()}${dbname ? `/${encodeURI(dbname)}` : ''}`;
}

function parse(text: string): UrlParameters | undefined {
  const [, user = '', password = '', authority, path = '', query] = urlPattern.exec(text) ?? [];
  const servers = authority?.split(',').map((server) => serverPattern.exec(server));
  if (!servers?.every((server) => server !== null)) return undefined;
  try {
    const parts = withoutEmpty({
      user: decodeURIComponent(user),
      password: decodeURIComponent(password),
      host: decodeURIComponent(servers.map(([, ipv6, name]) => ipv6 ?? name).join()),
      port: servers.map(([, , , port]) => port).join(),
    });
    const given = withoutEmpty(Object.fromEntries(new URLSearchParams(query)));
    // libpq prefers `dbname` to the path, but an existing site has its data in the database that the path names.
    return { ...parts, ...given, ...withoutEmpty({ dbname: decodeURIComponent(path) }) };
  } catch {
    return undefined;
  }
}

function withoutEmpty(values: Readonly<Record<string, string | undefined>>): UrlParameters {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value));
}
