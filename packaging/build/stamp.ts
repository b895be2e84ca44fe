// Records which sources dist/ was built from, so that the demo and the images can reuse a current build.
// It runs before any dependency is installed, so it imports none. Paths are relative to the project root.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const stampFile = 'dist/build-stamp';

/** .dockerignore must admit all of these. */
const sourceFiles = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json'];
const sourceDirectories = ['cli', 'client', 'services', 'shared', 'packaging/build'];

/** Returns the digest of the build's inputs. */
export function sourceDigest(): string {
  const files = sourceDirectories.flatMap(filesIn).filter((path) => !path.endsWith('.test.ts'));
  return digestOf([...sourceFiles, ...files]);
}

/**
 * Marks the build as complete.
 *
 * @param sources the result of {@link sourceDigest} before the build
 */
export function writeStamp(sources: string): void {
  writeFileSync(stampFile, stampOf(sources));
}

/** Returns true if neither the sources nor dist/ have changed since a complete build. */
export function isBuildCurrent(): boolean {
  return existsSync(stampFile) && readFileSync(stampFile, 'utf8') === stampOf(sourceDigest());
}

function stampOf(sources: string): string {
  // The npm package omits most declarations and source maps, and its dist/ must count as current too.
  const outputs = filesIn('dist').filter((path) => path !== stampFile && !/\.(d\.ts|map)$/.test(path));
  return `${sources} ${digestOf(outputs)}\n`;
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((path) => join(directory, path))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
}

function digestOf(paths: readonly string[]): string {
  const hash = createHash('sha256');
  for (const path of paths.toSorted()) {
    const content = readFileSync(path);
    hash.update(`${path}\0${content.length}\0`).update(content);
  }
  return hash.digest('hex');
}
