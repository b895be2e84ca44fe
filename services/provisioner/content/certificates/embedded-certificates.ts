// Finds X.509 certificates inside arbitrary content: as DER, as PEM, and in further layers of base64.

/** `[0] EXPLICIT INTEGER`, the version field with which every certificate that has extensions starts. */
const versionField = Buffer.from('a0030201', 'hex');

/** Base64 that starts with a DER sequence or with "-----BEGIN". It may be wrapped and indented. */
const base64Run = /(?:MI[A-Z]|LS0tLS1CRUdJTi)[A-Za-z0-9+/\s]*/g;

const minCertificateLength = 150;

/** PEM is one layer, and PEM in a kubeconfig is two. */
const maxBase64Layers = 3;

/** Returns the DER of each candidate. The caller must parse it, because other data can look similar. */
export function embeddedCertificates(content: Buffer, layers = maxBase64Layers): Buffer[] {
  if (content.length < minCertificateLength) return [];
  const found = derCertificates(content);
  if (layers === 0) return found;
  // Remove the escapes of JSON and similar formats, and the zero bytes of UTF-16.
  const text = content
    .toString('latin1')
    .replaceAll('\0', '')
    .replaceAll(/\\[nrt]/g, '\n')
    .replaceAll('\\', '');
  for (const [run] of text.matchAll(base64Run)) {
    if (run.length < minCertificateLength) continue;
    for (const der of embeddedCertificates(Buffer.from(run, 'base64'), layers - 1)) found.push(der);
  }
  return found;
}

function derCertificates(content: Buffer): Buffer[] {
  const found: Buffer[] = [];
  for (let at = content.indexOf(versionField); at !== -1; at = content.indexOf(versionField, at + 1)) {
    const toBeSigned = sequenceAround(content, at);
    const outer = toBeSigned && sequenceAround(content, toBeSigned.start);
    if (outer !== undefined) found.push(content.subarray(outer.start, outer.end));
  }
  return found;
}

/** Reads the long-form header of a DER sequence whose content starts at `offset`. */
function sequenceAround(content: Buffer, offset: number): { start: number; end: number } | undefined {
  for (const lengthBytes of [2, 1, 3]) {
    const start = offset - lengthBytes - 2;
    if (content[start] !== 0x30 || content[start + 1] !== 0x80 + lengthBytes) continue;
    return { start, end: offset + content.readUIntBE(start + 2, lengthBytes) };
  }
  return undefined;
}
