// Lists the parts of a connection URL, and the libpq variables, that Slipway does not honour.

import { nearest } from '../../../../../shared/config/nearest.ts';
import { messageOf } from '../../../../../shared/errors.ts';
import { readTlsFiles } from './tls-files.ts';
import { selectedTlsMode, sslValues, tlsModes } from './tls-mode.ts';
import { parametersOf, queryOf, variableOf } from './url.ts';

/** Other libpq parameters: the variable, and the values that describe what Slipway does anyway. */
const unsupported: Readonly<Record<string, readonly [variable: string, harmless?: RegExp]>> = {
  channel_binding: ['PGCHANNELBINDING', /^disable$/],
  client_encoding: ['PGCLIENTENCODING', /^utf-?8$/i],
  connect_timeout: ['PGCONNECT_TIMEOUT'],
  gssencmode: ['PGGSSENCMODE', /^(disable|prefer)$/],
  hostaddr: ['PGHOSTADDR'],
  keepalives: ['', /^1$/],
  krbsrvname: ['PGKRBSRVNAME'],
  load_balance_hosts: ['PGLOADBALANCEHOSTS', /^disable$/],
  require_auth: ['PGREQUIREAUTH'],
  requirepeer: ['PGREQUIREPEER'],
  requiressl: ['PGREQUIRESSL', /^0$/],
  service: ['PGSERVICE'],
  ssl_max_protocol_version: ['PGSSLMAXPROTOCOLVERSION', /^TLSv1\.3$/i],
  ssl_min_protocol_version: ['PGSSLMINPROTOCOLVERSION', /^TLSv1(\.[12])?$/i],
  sslcertmode: ['PGSSLCERTMODE', /^allow$/],
  sslcompression: ['PGSSLCOMPRESSION', /^0$/],
  sslcrl: ['PGSSLCRL'],
  sslcrldir: ['PGSSLCRLDIR'],
  sslsni: ['PGSSLSNI', /^1$/],
};

/** Returns warnings that never quote a password. `url` must be valid. */
export function urlWarnings(url: string, env: NodeJS.ProcessEnv): string[] {
  const variables = Object.values(unsupported)
    .filter(([variable, harmless]) => env[variable] && !harmless?.test(env[variable]))
    .map(([variable]) => `${variable} is not supported, and is ignored`);
  const { target_session_attrs: target = 'any' } = parametersOf(url, env);
  const targets = ['any', 'primary', 'read-write'].includes(target)
    ? []
    : ['target_session_attrs is ignored: a member always uses the primary'];
  return [...queryWarnings(url), ...variables, ...targets, ...tlsWarnings(url, env)];
}

function queryWarnings(url: string): string[] {
  const warnings: string[] = [];
  let followsPassword = false;
  for (const pair of queryOf(url).split('&')) {
    const [name, value = ''] = [...new URLSearchParams(pair)][0] ?? [];
    if (name === undefined) continue;
    if (Object.hasOwn(variableOf, name)) {
      if (pair.includes('+'))
        warnings.push(`+ in ${name} is read as a space, unlike in psql; write %2B or %20`);
      if (name === 'dbname' && value !== parametersOf(url).dbname)
        warnings.push("dbname is ignored, because the URL's path names a database");
      if (name.endsWith('_timeout') && /\D/.test(value))
        warnings.push(`${name} is read as milliseconds; remove the unit`);
      followsPassword ||= name.endsWith('password');
    } else if (Object.hasOwn(unsupported, name)) {
      if (!unsupported[name]?.[1]?.test(value)) warnings.push(`${name} is not supported, and is ignored`);
    } else {
      const meant = nearest(name, Object.keys(variableOf));
      // An unencoded & splits a password, so the name may be part of one.
      if (meant === undefined && followsPassword)
        warnings.push('an unknown parameter after the password is ignored; write & in a password as %26');
      else
        warnings.push(
          `the parameter ${encodeURIComponent(name)} is ignored${meant ? `; did you mean ${meant}?` : ''}`,
        );
    }
  }
  return warnings;
}

function tlsWarnings(url: string, env: NodeJS.ProcessEnv): string[] {
  const warnings: string[] = [];
  const parameters = parametersOf(url, env);
  const { sslmode, ssl, sslnegotiation = 'postgres', sslrootcert, uselibpqcompat } = parameters;
  const name = parametersOf(url).sslmode === undefined ? 'PGSSLMODE' : 'sslmode';
  const mode = selectedTlsMode(url, env) ?? 'the default';
  const verifies = (given: string | undefined) => given === 'require' || given === 'verify-full';
  if (sslmode !== undefined && !tlsModes.some((known) => known === sslmode))
    warnings.push(`${name} is not one of ${tlsModes.join(', ')}; using ${mode}`);
  else if (
    sslmode !== undefined &&
    mode !== sslmode &&
    !(verifies(sslmode) && verifies(mode)) &&
    !uselibpqcompat
  )
    warnings.push(`${name}=${sslmode} is overridden by other TLS parameters; using ${mode}`);
  else if (mode === 'allow' || mode === 'prefer')
    warnings.push(
      `sslmode=${mode} does not verify the server, and may use plain text; set sslmode=verify-full`,
    );
  if (ssl !== undefined && sslValues.get(ssl) !== mode && !(verifies(sslValues.get(ssl)) && verifies(mode)))
    warnings.push(`ssl is ignored; using ${mode}`);
  if (!['postgres', 'direct'].includes(sslnegotiation))
    warnings.push('sslnegotiation is ignored: expected postgres or direct');
  if (sslrootcert === 'system' && env.SSL_CERT_DIR)
    warnings.push('SSL_CERT_DIR is ignored; set SSL_CERT_FILE');
  try {
    readTlsFiles(parameters, env);
  } catch (error) {
    warnings.push(`the TLS files in PGSSL variables are ignored: ${messageOf(error)}`);
  }
  return warnings;
}
