// The schema of a webhook's `headers`. No message quotes a value, or an invalid name, which may contain one.

import * as z from 'zod';
import { describeKind, expectedButGot } from '../../../shared/config/describe.ts';
import { secret, secretPath } from '../../../shared/config/fields.ts';
import { isMap } from '../../../shared/json.ts';
import type { HeaderSource } from '../model/webhook.ts';
import { headerValueProblem } from '../monitoring/webhooks/headers.ts';

/** The entries of a webhook's `headers`. @limit webhooks A configuration error. */
const maxHeaders = 16;
/** The characters of a name in a webhook's `headers`. @limit webhooks A configuration error. */
const maxNameLength = 64;
const namePattern = /^[A-Za-z0-9][\w.-]*$/;

/** These headers describe the body, the connection or the signature. */
const reservedNames =
  /^(?:host|content-(?:type|length|encoding)|transfer-encoding|connection|keep-alive|upgrade|te|trailer|expect|webhook-(?:id|timestamp|signature))$/i;

const shapeError =
  'expected a string, or a map with file and an optional prefix; quote a value that starts with {';
const prefixError = 'expected one word of up to 32 letters, such as Bearer; the token belongs in the file';

const header = z.preprocess(
  (input, context) => {
    if (isMap(input)) {
      if (Object.keys(input).some((key) => key !== 'file' && key !== 'prefix')) context.addIssue(shapeError);
      return input;
    }
    // Validated here too, so that the problem's path is the one in the file.
    for (const { message } of secret().safeParse(input).error?.issues ?? []) context.addIssue(message);
    return { value: input };
  },
  z
    .object({
      value: secret().optional(),
      file: secretPath().optional(),
      prefix: z
        .string({ error: prefixError })
        .trim()
        .regex(/^[A-Za-z-]{1,32}$/, { error: prefixError })
        .optional(),
    })
    .transform(({ value, file, prefix }, context): HeaderSource => {
      if (file !== undefined) return { file, prefix };
      if (value === undefined) {
        context.addIssue(shapeError);
        return z.NEVER;
      }
      const problem = headerValueProblem(value.reveal());
      if (problem !== undefined) context.addIssue(problem);
      return { value };
    }),
);

export const headersField = z
  .preprocess(
    (input, context) => {
      for (const problem of nameProblems(input)) context.addIssue(problem);
      return input;
    },
    z.record(z.string(), header).meta({ secretKeys: /auth|token|key|secret|password|cookie/i }),
  )
  .default({});

function nameProblems(headers: unknown): string[] {
  if (!isMap(headers)) return [expectedButGot('a map of names and values', headers, describeKind(headers))];
  const names = Object.keys(headers);
  if (names.length > maxHeaders) return [`has ${names.length} headers; the limit is ${maxHeaders}`];
  return names.flatMap((name, index) => {
    if (name.length > maxNameLength || !namePattern.test(name))
      return `header ${index + 1} has an invalid name: expected up to ${maxNameLength} letters, digits, dots, hyphens and underscores, followed by ": " and the value`;
    if (reservedNames.test(name))
      return `${name} is reserved, because the provisioner controls it; remove it`;
    const isRepeated = names.findIndex((other) => other.toLowerCase() === name.toLowerCase()) < index;
    return isRepeated ? `${name} is set twice; header names are case-insensitive` : [];
  });
}
