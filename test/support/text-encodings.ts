// The forms in which editors and shells save the same text.

const crlf = (text: string) => text.replaceAll('\n', '\r\n');

export const encodings: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with CR': (text) => Buffer.from(text.replaceAll('\n', '\r')),
  'UTF-8 with a byte order mark and CRLF': (text) => Buffer.from(`\ufeff${crlf(text)}`),
  'UTF-16LE with a byte order mark and CRLF': (text) => Buffer.from(`\ufeff${crlf(text)}`, 'utf16le'),
  'UTF-16LE without a byte order mark': (text) => Buffer.from(text, 'utf16le'),
  'UTF-16BE with a byte order mark': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};
