// Refuses an unsupported Node.js at the start. A missing API would otherwise fail in the middle of a change.

/** The same as `engines` in package.json. */
export const oldestNode = '26.13.0';

/** Returns undefined if Slipway runs on this version of Node.js. */
export function nodeVersionProblem(version: string): string | undefined {
  if (version.localeCompare(oldestNode, 'en', { numeric: true }) >= 0) return undefined;
  return `Node.js ${version} is too old; Slipway needs ${oldestNode} or newer`;
}

export function exitOnOldNode(program: string, process: NodeJS.Process): void {
  const problem = nodeVersionProblem(process.versions.node);
  if (problem === undefined) return;
  process.stderr.write(`${program}: ${problem}\n`);
  process.exit(1);
}
