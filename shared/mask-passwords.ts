// Masks passwords in text that quotes a misplaced setting, such as a database URL under the wrong key.

/** Masks `scheme://user:password@` and `password=value`. The placeholder PASSWORD in an example is kept. */
export function maskPasswords(text: string): string {
  return text
    .replace(/(:\/\/?[^\s:/]*:)(?!PASSWORD@)\S{1,4096}@/g, '$1***@')
    .replace(/(password=)[^\s&"]+/gi, '$1***');
}
