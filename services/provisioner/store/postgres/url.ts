// Validates and describes PostgreSQL connection URLs without revealing their password.

const maxUrlLength = 4_096;
const expected = 'expected a URL such as postgres://slipway:PASSWORD@db.example.net:5432/slipway';
const encodingHint = 'percent-encode @, :, /, ?, # and % in the password';

/** Returns why `text` is not a usable connection URL, or undefined if it is. The result never quotes `text`. */
export function urlProblem(text: string): string | undefined {
  if (text.length > maxUrlLength)
    return `the URL has ${text.length} characters; the limit is ${maxUrlLength}`;
  if (!/^postgres(ql)?:\/\//.test(text)) return `${expected}, got a value with another beginning`;
  if (/[\s\p{Cc}]/u.test(text))
    return `${expected}, got a value with a space, line break or control character`;
  const url = parse(text);
  // An unencoded / ? or # ends the authority early, so part of the password would be taken for the host and logged.
  if (url === undefined || text.includes('#') || url.pathname.includes('@') || /^[^=]*@/.test(url.search)) {
    return `${expected}, got a malformed URL; name one host, and ${encodingHint}`;
  }
  // The database name is logged, so it must not contain parameters such as a password.
  if (url.pathname.includes('='))
    return `${expected}, got = in the database name; start the parameters with ?`;
  return undefined;
}

/** Returns the URL's password, or an empty string. `text` must have passed {@link urlProblem}. */
export function passwordOf(text: string): string {
  const url = parse(text);
  return url?.searchParams.get('password') || decodeURIComponent(url?.password ?? '');
}

/** Returns `host:port/database` for messages. `text` must have passed {@link urlProblem}. */
export function describeUrl(text: string): string {
  const url = parse(text);
  const host = url?.searchParams.get('host') ?? url?.hostname;
  const port = url?.searchParams.get('port') ?? url?.port;
  return `${host || 'localhost'}:${port || 5432}${url?.pathname ?? ''}`;
}

function parse(text: string): URL | undefined {
  try {
    // PostgreSQL allows a user without a host, as in postgres://user@/db?host=/run/postgresql. WHATWG URLs do not.
    const url = new URL(text.replace(/^([^/]*\/\/[^/]*@)\//, '$1localhost/'));
    for (const part of [url.username, url.password, url.hostname, url.pathname]) decodeURIComponent(part);
    return url.hostname.includes(',') ? undefined : url;
  } catch {
    return undefined;
  }
}
