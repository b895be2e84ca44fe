// Reads the entries of a tar file, with or without gzip. The content decides the format, not the file's name.

import type { Gunzip } from 'node:zlib';
import { type EntryData, Parser } from 'tar';
import { type Chunks, gunzip, isGzip, isTar, peek } from '../../files/streams.ts';

export interface TarSource {
  readonly size: number;
  /** Reads from the start. */
  read(): Chunks;
}

/** Receives the content of one entry. */
export interface ContentSink {
  write(chunk: Uint8Array): void;
  end(): void;
}

export interface TarVisitor {
  /** Returns undefined to skip the content. `path` has no empty or `.` segments. */
  visit(path: string, entry: EntryData): ContentSink | undefined;
  /** True ends the reading early. */
  readonly isDone?: boolean;
}

export interface TarLimits {
  readonly entries: number;
  /** For the contents of all entries. */
  readonly bytes: number;
}

/** The layers of gzip around a repacked backup. @limit commands `restore` fails and changes nothing. */
const maxGzipLayers = 3;
const headerBytes = 512;
/** An allowance for an entry's headers and padding. */
const overheadBytes = 8 << 10;
/** An allowance for the padding of the last record. */
const trailerBytes = 1 << 20;
/** bsdtar pads its compressed output to a multiple of this if it writes to a pipe. */
const recordBytes = 10_240;

/** The first bytes of the containers that the operator must remove. */
const otherContainers: readonly (readonly [signature: string, problem: string])[] = [
  ['PK\x03\x04', 'a zip archive; extract the backup, or pack its files with tar'],
  ['7z\xbc\xaf', 'a 7z archive; extract the backup, or pack its files with tar'],
  ['Rar!', 'a RAR archive; extract the backup, or pack its files with tar'],
  ['\xfd7zXZ', 'compressed with xz; decompress it with "xz -d"'],
  ['\x28\xb5\x2f\xfd', 'compressed with zstd; decompress it with "zstd -d"'],
  ['BZh', 'compressed with bzip2; decompress it with "bzip2 -d"'],
  ['\x04\x22\x4d\x18', 'compressed with lz4; decompress it with "lz4 -d"'],
  ['age-encryption.org/', 'encrypted with age; decrypt it'],
  ['-----BEGIN AGE', 'encrypted with age; decrypt it'],
  ['-----BEGIN PGP', 'an OpenPGP message; decrypt it'],
  ['Salted__', 'encrypted with OpenSSL; decrypt it'],
];

/** @throws the errors of the visitor, zlib, tar and the system, or an Error if the file is invalid */
export async function readTar(source: TarSource, limits: TarLimits, visitor: TarVisitor): Promise<void> {
  const { chunks, outerLayer } = await decompress(source.read());
  await parse(chunks, limits, visitor);
  if (visitor.isDone || outerLayer === undefined) return;
  const compressedBytes = outerLayer.bytesWritten;
  const paddedBytes = Math.ceil(compressedBytes / recordBytes) * recordBytes;
  if (![compressedBytes, paddedBytes].includes(source.size)) throw new Error('it has data after its end');
}

async function decompress(input: Chunks): Promise<{ chunks: Chunks; outerLayer: Gunzip | undefined }> {
  const layers: Gunzip[] = [];
  for (;;) {
    const { start, chunks } = await peek(layers.at(-1) ?? input, headerBytes);
    if (!isGzip(start)) {
      assertMayBeTar(start);
      return { chunks, outerLayer: layers[0] };
    }
    if (layers.length === maxGzipLayers)
      throw new Error(`it is gzipped more than ${maxGzipLayers} times; decompress it with "gzip -d"`);
    layers.push(gunzip(chunks));
  }
}

function assertMayBeTar(start: Buffer): void {
  if (isTar(start)) return;
  for (const [signature, problem] of otherContainers)
    if (start.toString('latin1').startsWith(signature)) throw new Error(`it is ${problem}`);
  if (start.length < headerBytes) throw new Error('it is truncated, or not a backup');
}

async function parse(chunks: Chunks, limits: TarLimits, visitor: TarVisitor): Promise<void> {
  let entries = 0;
  let contentBytes = 0;
  const visit = (entry: EntryData) => {
    entries += 1;
    contentBytes += entry.size;
    if (entries > limits.entries) throw new Error(`it exceeds the limit of ${limits.entries} entries`);
    if (contentBytes > limits.bytes) throw new Error(`it exceeds the limit of ${limits.bytes / 2 ** 30} GiB`);
    const segments = entry.path.split('/').filter((each) => each !== '' && each !== '.');
    return visitor.visit(segments.join('/'), entry);
  };
  const parser = new Parser({ strict: true });
  let sink: ContentSink | undefined;
  let bytes = 0;
  for await (const chunk of chunks) {
    parser.push(chunk);
    for (let event = parser.next(); event !== undefined; event = parser.next()) {
      if (event.type === 'entry') sink = visit(event.entry);
      else if (event.type === 'body') sink?.write(event.data);
      else if (event.type === 'entryEnd') sink?.end();
      if (visitor.isDone) return;
    }
    bytes += chunk.length;
    if (bytes > contentBytes + entries * overheadBytes + trailerBytes)
      throw new Error('it has data outside its entries');
  }
}
