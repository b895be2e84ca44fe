// Splits text into PEM blocks (RFC 7468) without decoding them.

import { TrustError } from './trust-error.ts';

export interface PemBlock {
  /** The label after BEGIN. */
  readonly label: string;
  /** The complete block, with a trailing newline. */
  readonly text: string;
}

/** Far larger than any key or certificate chain. */
const maxTextLength = 256 * 1024;

/** @throws TrustError MALFORMED if the text exceeds the size limit */
export function pemBlocks(text: string): PemBlock[] {
  if (text.length > maxTextLength)
    throw new TrustError('MALFORMED', `the PEM text is too long (${text.length} characters)`);
  // A block can contain hyphens (Proc-Type, AES-256-CBC) but never five in a row, so one pass is enough.
  const pattern = /-----BEGIN ([A-Z0-9 ]{1,64})-----[^-]*(?:-(?!----)[^-]*)*-----END \1-----/g;
  return [...text.matchAll(pattern)].map(([block, label = '']) => ({ label, text: `${block}\n` }));
}

/** Does not count a template that has a variable in place of the key. The line breaks may be escaped, as in JSON. */
export function hasPrivateKey(text: string): boolean {
  return /BEGIN [A-Z ]*PRIVATE KEY(?: BLOCK)?-----(?:\s|\\+[rn])*(?:\w|\\(?![rn\\]))/.test(text);
}
