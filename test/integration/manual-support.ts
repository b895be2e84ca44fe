// Parses the tables and links of Markdown pages, so that tests can compare them with the code.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../', import.meta.url));

/** The cells of a table row. */
export type Row = readonly string[];

export class Page {
  /** Relative to the project root. */
  readonly path: string;
  readonly #lines: readonly string[];

  constructor(path: string) {
    this.path = path;
    this.#lines = withoutCode(readFileSync(join(root, path), 'utf8'));
  }

  /** The page without its code blocks. */
  get text(): string {
    return this.#lines.join('\n');
  }

  /** Returns the body rows of all tables under a second-level heading. */
  rowsUnder(heading: string): Row[] {
    return this.tablesUnder(heading).flatMap(([, ...rows]) => rows);
  }

  /** Returns the tables under a second-level heading, including their header rows. */
  tablesUnder(heading: string): Row[][] {
    const tables: Row[][] = [];
    const lines = this.#linesUnder(heading);
    for (const [index, line] of lines.entries()) {
      if (!isRow(line) || isRule(line)) continue;
      const row = line.split('|').map((cell) => cell.trim());
      if (isRule(lines[index + 1] ?? '')) tables.push([]);
      tables.at(-1)?.push(row.slice(1, -1));
    }
    return tables;
  }

  /** Returns the code spans in the first column of the tables under a heading. */
  namesUnder(heading: string): string[] {
    return this.rowsUnder(heading).flatMap(([first = '']) => quoted(first));
  }

  /** Returns the link targets whose file or anchor does not exist. External links are not checked. */
  brokenLinks(): string[] {
    const targets = this.#lines.flatMap((line) =>
      [...line.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target),
    );
    return targets.filter((target) => !/^https?:/.test(target) && !this.#targetExists(target));
  }

  hasAnchor(anchor: string): boolean {
    return this.#lines.some((line) => /^#+ /.test(line) && anchorOf(line) === anchor);
  }

  #linesUnder(heading: string): readonly string[] {
    const start = this.#lines.indexOf(`## ${heading}`);
    if (start < 0) throw new Error(`${this.path} has no heading "${heading}"`);
    const rest = this.#lines.slice(start + 1);
    const end = rest.findIndex((line) => line.startsWith('## '));
    return rest.slice(0, end < 0 ? rest.length : end);
  }

  #targetExists(target: string): boolean {
    const [path = '', anchor] = target.split('#');
    const file = path === '' ? this.path : relative(root, resolve(root, dirname(this.path), path));
    if (!existsSync(join(root, file))) return false;
    return anchor === undefined || new Page(file).hasAnchor(anchor);
  }
}

/** Returns every Markdown page of the project. */
export function allPages(folder = ''): Page[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory())
      return /^(\..*|node_modules|dist|release)$/.test(entry.name) ? [] : allPages(path);
    return entry.name.endsWith('.md') ? [new Page(path)] : [];
  });
}

/** Returns the code spans in a text. */
export function quoted(text: string): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, inner = '']) => inner);
}

function withoutCode(markdown: string): string[] {
  return markdown.replaceAll(/^```.*?^```$/gms, '').split('\n');
}

function isRow(line: string): boolean {
  return line.startsWith('|');
}

function isRule(line: string): boolean {
  return /^\|[-| ]+\|$/.test(line);
}

/** Converts a heading to its anchor, as GitHub does. */
function anchorOf(heading: string): string {
  return heading
    .replace(/^#+ /, '')
    .toLowerCase()
    .replaceAll(/[^\w\s-]/g, '')
    .replaceAll(' ', '-');
}
