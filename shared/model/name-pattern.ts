// Globs for node identities and DNS names: `*` matches any text, including dots, `?` one character, and `[0-9a]`
// one of a set.

/** The characters of one name pattern in a token, a join rule or a profile. @limit all The pattern is rejected. */
const maxLength = 253;

const elementPattern = /\[[^\]]*\]|./gs;
const validElement = /^(?:[a-z0-9._*?-]|\[(?:[a-z0-9]-[a-z0-9]|[a-z0-9._])+\])$/i;

/** Returns why the text is not a usable pattern, or undefined if it is one. */
export function namePatternProblem(pattern: string): string | undefined {
  if (pattern === '') return 'it is empty';
  if (pattern.length > maxLength) return `it has ${pattern.length} characters; the limit is ${maxLength}`;
  if (pattern.startsWith('.')) return 'no name starts with a dot; write * for any text';
  if (pattern.endsWith('.')) return 'it must not end with a dot';
  return globSyntaxProblem(pattern);
}

/** Returns why a character or a set of the glob is not allowed, or undefined if all are. */
export function globSyntaxProblem(glob: string): string | undefined {
  const invalid = elementsOf(glob).find(
    (element) =>
      !validElement.test(element) || rangesOf(element.toLowerCase()).some(([from, to]) => from > to),
  );
  if (invalid === undefined) return undefined;
  return `${JSON.stringify(invalid)} is not allowed; a pattern has letters, digits, ".", "-", "_", *, ? and sets such as [0-9]`;
}

/** Matches the whole text. Takes at most glob length × text length steps, unlike a regular expression. */
export function matchesGlob(glob: string, text: string): boolean {
  return matchesElements(glob, text, matchesCharacter);
}

/** Like {@link matchesGlob}, but ignores case. */
export function matchesNamePattern(pattern: string, name: string): boolean {
  return matchesGlob(pattern.toLowerCase(), name.toLowerCase());
}

/** Returns true only if the pattern matches every name that `inner` does. It misses some unusual such pairs. */
export function coversNamePattern(pattern: string, inner: string): boolean {
  return matchesElements(pattern.toLowerCase(), elementsOf(inner.toLowerCase()), (element, item) => {
    if (item === '*' || item === '?') return element === item;
    if (item.length === 1 || element === '?') return matchesCharacter(element, item);
    return rangesOf(item).every(([low, high]) =>
      rangesOf(element).some(([from, to]) => from <= low && high <= to),
    );
  });
}

function matchesElements(
  pattern: string,
  text: ArrayLike<string>,
  matches: (element: string, item: string) => boolean,
): boolean {
  let next = 0;
  let star: { readonly next: number; at: number } | undefined;
  for (let at = 0; at < text.length;) {
    const element = elementAt(pattern, next);
    if (element === '*') {
      star = { next: ++next, at };
    } else if (element !== undefined && matches(element, text[at] ?? '')) {
      next += element.length;
      at++;
    } else if (star !== undefined) {
      // Let the last star take one more character.
      next = star.next;
      at = ++star.at;
    } else {
      return false;
    }
  }
  while (pattern[next] === '*') next++;
  return next === pattern.length;
}

/** Returns the set or the character at an offset. Splitting the pattern for each name would slow down filters. */
function elementAt(pattern: string, offset: number): string | undefined {
  const setEnd = pattern[offset] === '[' ? pattern.indexOf(']', offset) : -1;
  return setEnd === -1 ? pattern[offset] : pattern.slice(offset, setEnd + 1);
}

function elementsOf(pattern: string): string[] {
  return pattern.match(elementPattern) ?? [];
}

function matchesCharacter(element: string, character: string): boolean {
  if (element.length === 1) return element === '?' || element === character;
  return rangesOf(element).some(([from, to]) => from <= character && character <= to);
}

/** Returns the ranges of a set. A single character is a range of one. */
function rangesOf(set: string): [from: string, to: string][] {
  return (set.slice(1, -1).match(/.-.|./g) ?? []).map((range) => [range.charAt(0), range.slice(-1)]);
}
