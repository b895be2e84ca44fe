// Reads the entries of a tar file, with or without gzip. The content decides the format, not the file's name.

import { type EntryData, Parser } from 'tar';
import { type Chunks, gunzip, isGzip, peek } from '../../files/streams.ts';

export interface TarSource {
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
const gzipMagicBytes = 2;
/** An allowance for an entry's headers and padding. */
const overheadBytes = 8 << 10;
/** An allowance for the padding of the last record. */
const trailerBytes = 1 << 20;

/** @throws the errors of the visitor, zlib, tar and the system, or an Error if the file is invalid */
export async function readTar(source: TarSource, limits: TarLimits, visitor: TarVisitor): Promise<void> {
  await parse(await decompress(source.read()), limits, visitor);
}

async function decompress(input: Chunks, layersLeft = maxGzipLayers): Promise<Chunks> {
  const { start, chunks } = await peek(input, gzipMagicBytes);
  if (!isGzip(start)) return chunks;
  if (layersLeft === 0)
    throw new Error(`it is gzipped more than ${maxGzipLayers} times; decompress it with "gzip -d"`);
  return decompress(gunzip(chunks), layersLeft - 1);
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
