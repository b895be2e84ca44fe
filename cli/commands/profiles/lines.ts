// Formats the result of `slipway profiles render`.

import { isUtf8 } from 'node:buffer';
import type { Evaluation } from '../../../services/provisioner/offline/profiles.ts';
import { isMap } from '../../../shared/json.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';

interface RenderedFile {
  readonly path: string;
  readonly content: string;
  readonly encoding?: string;
}

export interface Rendered {
  readonly identity: string;
  readonly profile: string;
  readonly revision: string;
  /** In the format of a helper's reply, without a private key. */
  readonly reply: { readonly files?: readonly RenderedFile[] };
}

/** Leaves out the keys that the profile does not set. */
export function renderedDocument(identity: string, { reply: { profile }, text }: Evaluation): Rendered {
  const entries = Object.entries(JSON.parse(text) as object)
    .filter(([, value]) => typeof value !== 'object' || Object.keys(value).length > 0)
    .map(([key, value]) => [key, key === 'key' ? '(not shown)' : value]);
  return { identity, profile: profile.name, revision: profile.revision, reply: Object.fromEntries(entries) };
}

/** Content is indented behind a bar, so that it cannot pass for a line of the report. */
export function renderedLines({
  identity,
  profile,
  revision,
  reply: { files = [], ...rest },
}: Rendered): string[] {
  return [
    `${identity}: profile ${printable(profile)}, revision ${shortRevision(revision)}`,
    ...valueLines(rest, ''),
    ...files.flatMap(fileLines),
  ];
}

function valueLines(value: unknown, name: string): string[] {
  if (isMap(value))
    return Object.entries(value).flatMap(([key, inner]) =>
      valueLines(inner, name === '' ? key : `${name}.${key}`),
    );
  if (Array.isArray(value)) return value.flatMap((item, index) => valueLines(item, `${name}[${index}]`));
  const text = String(value);
  return text.includes('\n')
    ? [`${printable(name)}:`, ...contentLines(text)]
    : [printable(`${name}: ${text}`)];
}

function fileLines({ path, content, encoding, ...attributes }: RenderedFile): string[] {
  const bytes = Buffer.from(content, encoding === 'base64' ? 'base64' : 'utf8');
  const isText = isUtf8(bytes) && !bytes.includes(0);
  const details = [
    count(bytes.length, 'byte'),
    ...Object.entries(attributes).map((entry) => entry.join(' ')),
  ];
  const heading = printable(`file ${path} (${[...details, ...(isText ? [] : ['binary'])].join(', ')})`);
  return ['', heading, ...(isText && bytes.length > 0 ? contentLines(bytes.toString()) : [])];
}

function contentLines(text: string): string[] {
  return text
    .replace(/\n$/, '')
    .split('\n')
    .map((line) => `  | ${line.split('\t').map(printable).join('\t')}`);
}
