import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { readTextStream } from '../../shared/files/text-file.ts';
import type { Terminal } from '../terminal.ts';
import { readText } from './read.ts';

test('rejects input with invalid bytes if the encoding is strict', async () => {
  const input = Readable.from([Buffer.from('{"city": "Zürich"}', 'latin1')]);
  const readInput: Terminal['readInput'] = (maxBytes, options) => readTextStream(input, maxBytes, options);
  await expect(readText('-', 'the facts', { env: {}, readInput }, { strictEncoding: true })).rejects.toThrow(
    'standard input is not valid UTF-8 or UTF-16; save it as UTF-8',
  );
});
