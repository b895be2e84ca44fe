// Recognises what a merge conflict leaves in a text file.

/** Git takes a file for binary if this many bytes at its start include a zero. */
const sniffedBytes = 8_000;
/** One such line is enough, because a careless resolution leaves only some. A line of "=" alone can underline a heading. */
const usualMarker = /^(?:<{7}|\|{7}|>{7}) \S/m;

/** Returns false for a binary file, which git does not merge. */
export function hasConflictMarkers(content: Buffer): boolean {
  const isUtf16 = ['fffe', 'feff'].includes(content.toString('hex', 0, 2));
  if (!isUtf16 && content.subarray(0, sniffedBytes).includes(0)) return false;
  // Without its zero bytes and its byte order mark, UTF-16 has the same markers.
  const text = content.toString('latin1', isUtf16 ? 2 : 0).replaceAll('\0', '');
  return usualMarker.test(text) || hasWholeConflict(text);
}

/** Markers can be longer, with the attribute conflict-marker-size, or lack a label. A banner has such lines too, but not all three. */
function hasWholeConflict(text: string): boolean {
  const widthsOf = (marker: RegExp) => new Set(text.matchAll(marker).map(([found]) => found.length));
  const opening = widthsOf(/^<{7,}(?= |$)/gm);
  const closing = widthsOf(/^>{7,}(?= |$)/gm);
  return !opening.intersection(closing).isDisjointFrom(widthsOf(/^={7,}$/gm));
}
