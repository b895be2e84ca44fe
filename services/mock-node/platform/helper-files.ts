// Defines where a mock node keeps the files that a helper delivers.

/** A file for /etc/motd is installed at helper-files/etc/motd in the node's directory. */
export const helperFilesFolder = 'helper-files';

export function isHelperFile({ path }: { readonly path: string }): boolean {
  return path.startsWith(`${helperFilesFolder}/`);
}
