// Checks that the pages and sections that messages, alerts and comments name exist.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { allPages, Page } from './manual-support.ts';

const root = projectRoot();
const folders = ['cli', 'client', 'deploy', 'examples', 'packaging', 'proto', 'services', 'shared'];
const reference =
  /(?:"(?<heading>[^"\n]+)" in )?(?<path>(?:docs|development)\/[\w/-]+\.md)(?:#(?<anchor>[\w-]+))?/g;

function sourceFiles(): string[] {
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(root, join(entry.parentPath, entry.name))),
  );
  return [...files, 'docker-compose.yml'].filter((path) => !/node_modules|\.venv|\.binpb$/.test(path));
}

function exists({ heading, path = '', anchor }: Record<string, string | undefined> = {}): boolean {
  if (!existsSync(join(root, path))) return false;
  const page = new Page(path);
  if (heading !== undefined && !page.text.includes(`# ${heading}\n`)) return false;
  return anchor === undefined || page.hasAnchor(anchor);
}

test('every page and section that the source names exists', () => {
  const references = sourceFiles().flatMap((file) =>
    [...readFileSync(join(root, file), 'utf8').matchAll(reference)].map((match) => ({ file, match })),
  );
  expect(references.length).toBeGreaterThan(50);
  const broken = references.filter(({ match }) => !exists(match.groups));
  expect(broken.map(({ file, match }) => `${file}: ${match[0]}`)).toEqual([]);
});

test("the manual's contents link to every page", () => {
  const { text } = new Page('docs/README.md');
  const pages = allPages('docs').map(({ path }) => relative('docs', path));
  expect(pages.filter((path) => !text.includes(`](${path})`))).toEqual(['README.md']);
});
