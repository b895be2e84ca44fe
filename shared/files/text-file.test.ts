import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { decodeText } from './text-file.js';

describe('decodeText', () => {
  const lines = ['# A comment', 'site: Zürich', 'workers: 4', ''];

  it.each([
    ['LF', '\n'],
    ['CRLF', '\r\n'],
    ['CR', '\r'],
  ])('gives the same YAML for %s line endings in UTF-8 and UTF-16', (_name, ending) => {
    const text = lines.join(ending);
    for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`, 'utf16le')]) {
      expect(parse(decodeText(bytes))).toEqual({ site: 'Zürich', workers: 4 });
    }
  });
});
