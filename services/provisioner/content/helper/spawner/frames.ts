// Framing for the byte stream between the service and the spawner. A frame has a 1-byte kind, a 4-byte ID, a 4-byte
// length (both big-endian) and the payload.

export interface Frame {
  readonly kind: number;
  readonly id: number;
  readonly payload: Buffer;
}

const headerBytes = 9;

export function encodeFrame(kind: number, id: number, payload: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(headerBytes + payload.length);
  frame.writeUInt8(kind, 0);
  frame.writeUInt32BE(id, 1);
  frame.writeUInt32BE(payload.length, 5);
  payload.copy(frame, headerBytes);
  return frame;
}

/** Reassembles frames from stream chunks of any size. */
export class FrameReader {
  #chunks: Buffer[] = [];
  #buffered = 0;
  #header: Buffer | undefined;

  /** Appends a chunk and returns the frames that it completes. */
  push(chunk: Buffer): Frame[] {
    this.#chunks.push(chunk);
    this.#buffered += chunk.length;
    const frames: Frame[] = [];
    for (;;) {
      this.#header ??= this.#take(headerBytes);
      if (this.#header === undefined) return frames;
      const payload = this.#take(this.#header.readUInt32BE(5));
      if (payload === undefined) return frames;
      frames.push({ kind: this.#header.readUInt8(0), id: this.#header.readUInt32BE(1), payload });
      this.#header = undefined;
    }
  }

  #take(length: number): Buffer | undefined {
    if (this.#buffered < length) return undefined;
    const first = this.#chunks[0];
    // Concatenate only when enough bytes have arrived, so that a large payload is copied once.
    const joined = first !== undefined && first.length >= length ? first : Buffer.concat(this.#chunks);
    const others = joined === first ? this.#chunks.slice(1) : [];
    this.#chunks = joined.length > length ? [joined.subarray(length), ...others] : others;
    this.#buffered -= length;
    return joined.subarray(0, length);
  }
}
