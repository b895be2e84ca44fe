// Recognises the pointer that Git LFS stores in place of a file.

/** The specification of Git LFS limits a pointer to this size. */
const maxPointerBytes = 1_024;
const pointer =
  /^version https:\/\/git-lfs\.github\.com\/spec\/v1\r?\n(?:ext-.*\r?\n)*oid sha256:([0-9a-f]{64})\r?\nsize \d+\s*$/;

/** Returns the SHA-256 of the real content in hex, or undefined if `content` is not a pointer. */
export function lfsDigestOf(content: Buffer): string | undefined {
  return content.length > maxPointerBytes ? undefined : pointer.exec(content.toString())?.[1];
}
