// Checks the settings of a site that publishes its profiles.

import { realpathSync } from 'node:fs';
import { ConfigError } from '../../../shared/config-error.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';

type Paths<Name extends string> = { readonly [Key in Name]?: string | undefined };

interface PublishingSettings extends Paths<'profiles' | 'secrets_dir'> {
  readonly publish: boolean;
}

interface PrivateFiles
  extends Paths<'token_file' | 'jwt_signing_key' | 'jwt_signing_token' | 'digest_key_file' | 'data_dir'> {
  readonly tls: Paths<'key'>;
  readonly certificates: Paths<'ca_key' | 'ssh_ca_key'> & { readonly vault: Paths<'token_file'> };
  readonly cluster: Paths<'url_file'>;
  readonly webhooks: readonly (Paths<'secret_file'> & {
    readonly headers: Readonly<Record<string, object>>;
  })[];
}

/**
 * A published profile can send any file in `secrets_dir` to a node, so that directory must hold nothing of the site's own.
 *
 * @param file the absolute path of the settings file
 * @throws ConfigError
 */
export function checkSecretsDirectory(settings: PublishingSettings & PrivateFiles, file: string): void {
  const { publish, secrets_dir: directory } = settings;
  if (!publish || directory === undefined) return;
  const real = (path: string) => ignoreErrors(() => realpathSync(path)) ?? path;
  const contains = (path: string) => isWithin(path, directory) || isWithin(real(path), real(directory));
  const [setting] =
    privateFilesOf(settings, file).find(([, path]) => path !== undefined && contains(path)) ?? [];
  if (setting === undefined) return;
  const message = `contains ${setting}, which a published profile could then send to a node; give the profiles' secrets a directory of their own`;
  throw new ConfigError('the configuration of provisioner', [{ path: 'secrets_dir', message }]);
}

function privateFilesOf(
  settings: PrivateFiles,
  file: string,
): (readonly [setting: string, path: string | undefined])[] {
  const { tls, certificates, cluster, webhooks } = settings;
  const ofWebhooks = webhooks.flatMap(({ secret_file, headers }) => [
    secret_file,
    ...Object.values(headers).map((header) => ('file' in header ? String(header.file) : undefined)),
  ]);
  return [
    ['the settings file', file],
    ['data_dir', settings.data_dir],
    ['tls.key', tls.key],
    ['token_file', settings.token_file],
    ['jwt_signing_key', settings.jwt_signing_key],
    ['jwt_signing_token', settings.jwt_signing_token],
    ['digest_key_file', settings.digest_key_file],
    ['certificates.ca_key', certificates.ca_key],
    ['certificates.ssh_ca_key', certificates.ssh_ca_key],
    ['certificates.vault.token_file', certificates.vault.token_file],
    ['cluster.url_file', cluster.url_file],
    ...ofWebhooks.map((path) => ["a webhook's secret", path] as const),
  ];
}

export function publishingWarnings({ publish, profiles, secrets_dir }: PublishingSettings): string[] {
  if (publish)
    return profiles === undefined
      ? []
      : ['profiles has no effect: publish is on, so "slipway apply" sets the profiles'];
  return secrets_dir === undefined
    ? []
    : ['secrets_dir has no effect: publish is off, so the profiles file names the directory of the secrets'];
}
