// @ts-check
// Records which sources dist/ was built from, so that the demo and the images can reuse a current build.
// This is plain JavaScript because it runs before any dependency is installed. Paths are relative to the project root.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const stampFile = 'dist/build-stamp';

/** .dockerignore must admit all of these. */
const sourceFiles = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json'];
const sourceDirectories = ['cli', 'client', 'services', 'shared', 'packaging/build'];

/** @returns {string} the digest of the build's inputs */
export function sourceDigest() {
  const files = sourceDirectories.flatMap(filesIn).filter((path) => !path.endsWith('.test.ts'));
  return digestOf([...sourceFiles, ...files]);
}

/**
 * Marks the build as complete.
 *
 * @param {string} sources the result of {@link sourceDigest} before the build
 * @returns {void}
 */
export function writeStamp(sources) {
  writeFileSync(stampFile, stampOf(sources));
}

/** @returns {boolean} true if neither the sources nor dist/ have changed since a complete build */
export function isBuildCurrent() {
  return existsSync(stampFile) && readFileSync(stampFile, 'utf8') === stampOf(sourceDigest());
}

/**
 * @param {string} sources
 * @returns {string}
 */
function stampOf(sources) {
  // The npm package omits most declarations and source maps, and its dist/ must count as current too.
  const outputs = filesIn('dist').filter((path) => path !== stampFile && !/\.(d\.ts|map)$/.test(path));
  return `${sources} ${digestOf(outputs)}\n`;
}

/**
 * @param {string} directory
 * @returns {string[]}
 */
function filesIn(directory) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((path) => join(directory, path))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
}

/**
 * @param {readonly string[]} paths
 * @returns {string}
 */
function digestOf(paths) {
  const hash = createHash('sha256');
  for (const path of paths.toSorted()) {
    const content = readFileSync(path);
    hash.update(`${path}\0${content.length}\0`).update(content);
  }
  return hash.digest('hex');
}
