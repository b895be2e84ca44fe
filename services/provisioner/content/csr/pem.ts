// Decodes the PEM block of a certificate request.

import { quote } from '../../../../shared/text.ts';
import { CsrError } from './csr-error.ts';

/** Older OpenSSL versions, Java's keytool and Windows' certreq write the second label. */
const labels = ['CERTIFICATE REQUEST', 'NEW CERTIFICATE REQUEST'];

/**
 * Returns the content of the only PEM block. Any text may precede the block, but only whitespace may follow it. A BEGIN
 * or END marker anywhere else is rejected, so that another parser cannot find a different block.
 *
 * @throws CsrError PEM, TRAILING_DATA
 */
export function pemContent(text: string): Buffer {
  const begins = count(text, '-----BEGIN');
  const ends = count(text, '-----END');
  if (begins === 0) throw new CsrError('PEM', 'the request contains no PEM block');
  if (begins > 1) throw new CsrError('PEM', `expected exactly one PEM block, got ${begins}`);
  const begin = /^-----BEGIN ([^\r\n]*)-----[ \t]*\r?\n/m.exec(text);
  const label = begin?.[1];
  if (begin === null || label === undefined)
    throw new CsrError('PEM', 'the BEGIN line of the PEM block is malformed');
  if (!labels.includes(label)) {
    throw new CsrError('PEM', `expected a PEM block labelled CERTIFICATE REQUEST, got ${quote(label)}`);
  }
  const start = begin.index + begin[0].length;
  const end = text.indexOf(`-----END ${label}-----`, start);
  if (ends !== 1 || end === -1) throw new CsrError('PEM', 'the PEM block has no single matching END line');
  const after = text.slice(end + `-----END ${label}-----`.length);
  if (!/^[ \t\r\n]*$/.test(after))
    throw new CsrError('TRAILING_DATA', 'unexpected text follows the PEM block');
  return decode(text.slice(start, end));
}

function decode(body: string): Buffer {
  if (!/^(?:[A-Za-z0-9+/=]*[ \t]*\r?\n)+$/.test(body)) {
    throw new CsrError('PEM', 'the PEM block must contain only lines of base64');
  }
  const base64 = body.replace(/\s/g, '');
  const content = Buffer.from(base64, 'base64');
  // Node's decoder tolerates invalid input, so only a round trip shows that the input was valid.
  if (content.toString('base64') !== base64) throw new CsrError('PEM', 'the PEM block is not valid base64');
  return content;
}

function count(text: string, mark: string): number {
  return text.split(mark).length - 1;
}
