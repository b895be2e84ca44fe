// Validates the values of a webhook's own headers, and reads those that are in files.

import { errorCode } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync, TextFileError } from '../../../../shared/files/text-file.ts';
import type { WebhookSettings } from '../../model/webhook.ts';
import { SecretFileError } from './signing.ts';

/**
 * The characters of a value in a webhook's `headers`, which must be printable ASCII.
 * @limit webhooks A configuration error. If a file changes later, requests are retried.
 */
const maxValueLength = 8192;

/** Returns the end of a sentence that explains why a value cannot be sent. It never quotes the value. */
export function headerValueProblem(value: string): string | undefined {
  if (value === '') return 'is empty';
  if (/[\r\n]/.test(value)) return 'has a line break; a header value must be one line';
  if (/[^\t -~]/.test(value)) return 'has a character that is not printable ASCII';
  if (value.length > maxValueLength) return `has ${value.length} characters; the limit is ${maxValueLength}`;
  return undefined;
}

/**
 * Returns the current values by lower-case name.
 *
 * @throws SecretFileError
 */
export async function readHeaders(headers: WebhookSettings['headers']): Promise<Record<string, string>> {
  const values: Record<string, string> = {};
  for (const [name, header] of Object.entries(headers)) {
    const value =
      'file' in header ? await readValue(`headers.${name}.file`, header.file) : header.value.reveal();
    const prefix = 'file' in header && header.prefix !== undefined ? `${header.prefix} ` : '';
    values[name.toLowerCase()] = value.toLowerCase().startsWith(prefix.toLowerCase())
      ? value
      : prefix + value;
  }
  return values;
}

async function readValue(setting: string, path: string): Promise<string> {
  const text = await readTextFileAsync(path, maxFileBytes.credential, { regularOnly: true }).catch(
    (cause: unknown) => {
      if (cause instanceof TextFileError) throw new SecretFileError(setting, `${path} ${cause.message}`);
      // The path is left out, because it may be a token that was pasted in its place.
      const hint = 'expected the path of a readable file, absolute or relative to the configuration file';
      throw new SecretFileError(setting, `cannot read the file: ${errorCode(cause)}; ${hint}`);
    },
  );
  const problem = headerValueProblem(text.trim());
  if (problem !== undefined) throw new SecretFileError(setting, `${path} ${problem}`);
  return text.trim();
}
