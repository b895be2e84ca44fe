// Strict DER (X.690) parser. The X.509 library also accepts BER, which is unsafe here: a request must be rejected if
// this service and the signing tool could parse it differently.

/** The bytes are not valid DER, or do not have the expected structure. */
export class DerError extends Error {
  override readonly name: string = 'DerError';
}

/** A valid value is followed by extra bytes. */
export class DerTrailingError extends DerError {
  override readonly name = 'DerTrailingError';
}

export interface DerNode {
  /** The identifier octet: class, constructed bit and tag number. */
  readonly tag: number;
  /** The complete encoding. */
  readonly raw: Buffer;
  /** The encoding without its identifier and length octets. */
  readonly content: Buffer;
  /** Empty for a primitive value. */
  readonly children: readonly DerNode[];
}

/** Identifier octets. */
export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  oid: 0x06,
  utf8String: 0x0c,
  sequence: 0x30,
  set: 0x31,
  numericString: 0x12,
  printableString: 0x13,
  teletexString: 0x14,
  ia5String: 0x16,
  universalString: 0x1c,
  bmpString: 0x1e,
} as const;

const constructedBit = 0x20;
const classBits = 0xc0;
const numberBits = 0x1f;

/** Bounds the recursion. Real requests nest far less deeply. */
const maxDepth = 32;

/**
 * Parses one value and its children.
 *
 * @throws DerTrailingError if bytes follow the value, or DerError if it is invalid
 */
export function readDer(bytes: Buffer): DerNode {
  const node = readNode(bytes, 0, 0);
  const rest = bytes.length - node.raw.length;
  if (rest > 0) throw new DerTrailingError(`${rest} extra bytes follow the value`);
  return node;
}

/** Returns the node. @throws DerError if it is missing, or has the wrong tag or number of children */
export function expectNode(
  node: DerNode | undefined,
  tag: number,
  label: string,
  children?: { readonly min: number; readonly max: number },
): DerNode {
  if (node === undefined) throw new DerError(`${label} is missing`);
  if (node.tag !== tag) throw new DerError(`${label} has the unexpected tag 0x${node.tag.toString(16)}`);
  const { length } = node.children;
  if (children !== undefined && (length < children.min || length > children.max)) {
    throw new DerError(`${label} has an unexpected number of elements (${length})`);
  }
  return node;
}

/** Returns the bytes of a BIT STRING. @throws DerError if it has unused bits */
export function wholeBytes(node: DerNode | undefined, label: string): Buffer {
  const { content } = expectNode(node, tags.bitString, label);
  if (content[0] !== 0) throw new DerError(`${label} has unused bits`);
  return content.subarray(1);
}

/** Returns an OBJECT IDENTIFIER in dotted notation. @throws DerError */
export function oidOf(node: DerNode | undefined, label: string): string {
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of expectNode(node, tags.oid, label).content) {
    arc = (arc << 7n) | BigInt(byte & 0x7f);
    if (byte & 0x80) continue;
    if (arcs.length === 0) {
      const first = arc < 80n ? arc / 40n : 2n;
      arcs.push(first, arc - 40n * first);
    } else {
      arcs.push(arc);
    }
    arc = 0n;
  }
  return arcs.join('.');
}

function readNode(bytes: Buffer, at: number, depth: number): DerNode {
  if (depth > maxDepth) throw new DerError('values nest too deeply');
  const tag = byteAt(bytes, at);
  if ((tag & numberBits) === numberBits) throw new DerError('multi-byte tags are not supported');
  const { length, start } = readLength(bytes, at + 1);
  const end = start + length;
  if (end > bytes.length) throw new DerError('a value is longer than its container');
  const content = bytes.subarray(start, end);
  const children = tag & constructedBit ? readChildren(content, depth + 1) : [];
  if ((tag & classBits) === 0) checkUniversal(tag, content);
  return { tag, raw: bytes.subarray(at, end), content, children };
}

function readChildren(content: Buffer, depth: number): DerNode[] {
  const children: DerNode[] = [];
  for (let at = 0; at < content.length;) {
    const child = readNode(content, at, depth);
    children.push(child);
    at += child.raw.length;
  }
  return children;
}

/** DER requires a definite length in its shortest encoding. */
function readLength(bytes: Buffer, at: number): { length: number; start: number } {
  const first = byteAt(bytes, at);
  if (first < 0x80) return { length: first, start: at + 1 };
  const octets = first & 0x7f;
  if (octets === 0) throw new DerError('an indefinite length');
  if (octets > 4) throw new DerError('a length of more than 4 bytes');
  let length = 0;
  for (let index = 1; index <= octets; index += 1) length = length * 256 + byteAt(bytes, at + index);
  if (length < 0x80 || length < 256 ** (octets - 1))
    throw new DerError('a length that is not minimally encoded');
  return { length, start: at + 1 + octets };
}

function byteAt(bytes: Buffer, at: number): number {
  const byte = bytes[at];
  if (byte === undefined) throw new DerError('unexpected end of data');
  return byte;
}

/** Enforces DER's encoding rules for the universal types. */
function checkUniversal(tag: number, content: Buffer): void {
  const composite = tag === tags.sequence || tag === tags.set;
  if (
    !composite &&
    (tag & constructedBit || tag === tags.sequence - constructedBit || tag === tags.set - constructedBit)
  ) {
    throw new DerError(`the tag 0x${tag.toString(16)} is not valid in DER`);
  }
  const [first = 0, second = 0] = content;
  switch (tag) {
    case 0:
      throw new DerError('an end-of-contents marker');
    case tags.boolean:
      if (content.length !== 1 || (first !== 0 && first !== 0xff)) throw new DerError('an invalid boolean');
      return;
    case tags.integer: {
      const padded =
        content.length > 1 && ((first === 0 && second < 0x80) || (first === 0xff && second >= 0x80));
      if (content.length === 0 || padded)
        throw new DerError('an integer that is empty or not minimally encoded');
      return;
    }
    case tags.bitString: {
      const last = content.at(-1) ?? 0;
      if (content.length === 0 || first > 7 || (content.length === 1 && first > 0)) {
        throw new DerError('a malformed bit string');
      }
      if (content.length > 1 && last & ((1 << first) - 1))
        throw new DerError('a bit string whose unused bits are set');
      return;
    }
    case tags.null:
      if (content.length > 0) throw new DerError('a null with a value');
      return;
    case tags.oid:
      checkOid(content);
  }
}

function checkOid(content: Buffer): void {
  if (content.length === 0 || content.length > 64)
    throw new DerError('an object identifier that is empty or longer than 64 bytes');
  let startsArc = true;
  for (const byte of content) {
    if (startsArc && byte === 0x80) throw new DerError('an object identifier that is not minimally encoded');
    startsArc = byte < 0x80;
  }
  if (!startsArc) throw new DerError('a truncated object identifier');
}
