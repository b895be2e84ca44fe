// Defines the settings and file origins that an agent reports for plans. installation.proto documents the properties.
// Deliveries and records keep them whole, so property names are a stored format.

import { hash } from 'node:crypto';
import * as z from 'zod';

const text = z.string().regex(/^\P{Cc}*$/u);
const texts = z.array(text);
const links = z.array(z.object({ path: text, target: text }));

/** The result is undefined for a value that is absent, invalid or too large. A plan then lists its effects as unknown. */
function bounded<T>(schema: z.ZodType<T>, maxBytes: number) {
  return schema
    .refine((value) => Buffer.byteLength(JSON.stringify(value)) <= maxBytes)
    .optional()
    .catch(undefined);
}

/** The settings that an agent reports. @limit agent A plan says that their effects are not known. */
const maxRulesBytes = 16_384;

export const fileRulesSchema = bounded(
  z.object({
    configDir: text,
    allowed: texts,
    denied: texts,
    services: z.array(z.object({ name: text, paths: texts, lacksUndo: z.boolean().optional() })),
    nodeHooks: z.boolean(),
    links,
  }),
  maxRulesBytes,
);

// The limit leaves room for the credentials in a check-in.
/** The list of replaced files that an agent reports. @limit agent A plan says that their effects are not known. */
const maxOriginsBytes = 2_048;

export const fileOriginsSchema = bounded(
  z.object({ restorable: texts, permanent: texts, links }),
  maxOriginsBytes,
);

export type FileRules = NonNullable<z.output<typeof fileRulesSchema>>;
export type FileOrigins = NonNullable<z.output<typeof fileOriginsSchema>>;

type ServiceHooks = { readonly [Name in 'activate' | 'rollback' | 'deactivate']?: string | undefined };

/** Returns true if a service has no hook to undo its activate hook, and otherwise undefined. */
export function lacksUndo({ activate, rollback, deactivate }: ServiceHooks): true | undefined {
  if (activate === undefined) return undefined;
  return rollback === undefined && deactivate === undefined ? true : undefined;
}

/** Returns the short ID by which {@link FileOrigins} lists an absolute path without symbolic links. */
export function fileId(path: string): string {
  return hash('sha256', path, 'base64url').slice(0, 8);
}

/** Returns true if `path` is `directory` or is below it. Both must be absolute and normalised. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory === '/' ? '/' : `${directory}/`);
}
