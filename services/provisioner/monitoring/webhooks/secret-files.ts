// Lists and checks the files that hold a webhook's signing secrets and header values.

import { ConfigError, type Problem } from '../../../../shared/config-error.ts';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { WebhookSettings } from '../../model/webhook.ts';
import { readHeaders } from './headers.ts';
import { readKeys, SecretFileError } from './signing.ts';

interface SecretFile {
  /** The setting within the webhook that names the file. */
  readonly setting: string;
  readonly path: string;
  /** @throws SecretFileError */
  read(): Promise<unknown>;
}

export function secretFilesOf({ secret_file: path, headers }: WebhookSettings): SecretFile[] {
  const headerFiles = Object.entries(headers).flatMap(([name, header]) =>
    'file' in header
      ? { setting: `headers.${name}.file`, path: header.file, read: () => readHeaders({ [name]: header }) }
      : [],
  );
  if (path === undefined) return headerFiles;
  return [{ setting: 'secret_file', path, read: () => readKeys(path) }, ...headerFiles];
}

/** @throws ConfigError with a problem for every unusable file */
export async function checkSecretFiles(webhooks: readonly WebhookSettings[], log: Logger): Promise<void> {
  const problems: Problem[] = [];
  for (const [index, webhook] of webhooks.entries()) {
    for (const file of secretFilesOf(webhook)) {
      const path = `webhooks[${index}].${file.setting}`;
      try {
        await file.read();
        await warnIfWorldReadable(path, file.path, log);
      } catch (error) {
        if (!(error instanceof SecretFileError)) throw error;
        problems.push({ path, message: error.message });
      }
    }
  }
  if (problems.length > 0) throw new ConfigError('the configuration of provisioner', problems);
}
