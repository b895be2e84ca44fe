// Recognizes "not found" errors from the file system.

/** Returns true if the error means that a file or one of its parent folders does not exist. */
export function isMissing(error: unknown): boolean {
  if (!(error instanceof Error) || !('code' in error)) return false;
  return error.code === 'ENOENT' || error.code === 'ENOTDIR';
}
