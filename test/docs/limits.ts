// Renders the manual's tables of fixed limits from the constants that enforce them.
//
// A constant or a property is listed if its doc comment has a @limit tag. The text before the tag names the input, and
// the tag gives the area and then what happens beyond the limit:
//
//   /** A targets file. @limit discovery The start fails. */
//   const maxFileBytes = 16 * 2 ** 20;
//
// The value must be arithmetic on numbers. A name that ends with Bytes or Ms gives it a unit. Any other value is a count,
// so its description says what is counted.

import { runInNewContext } from 'node:vm';
import { formatDuration } from '../../shared/config/durations.ts';
import { markdownTable, type Regions } from './markdown.ts';
import { sourceFiles } from './syntax.ts';

/** The heading of each area, in the manual's order. */
const areas: Readonly<Record<string, string>> = {
  all: 'All programs',
  grpc: 'gRPC listeners',
  discovery: 'Discovery',
  runs: 'Runs and requests',
  profiles: 'Profiles',
  rollouts: 'Rollouts and revisions',
  credentials: 'Credentials',
  join: 'Join rules and TPM checks',
  store: 'Events and the store',
  webhooks: 'Webhooks',
  agent: 'Agent and mock node',
  commands: 'Command, dashboard and client',
};

export interface Limit {
  readonly area: string;
  readonly input: string;
  /** Formatted, with its unit. */
  readonly value: string;
  readonly beyond: string;
}

export function limitRegions(): Regions {
  const limits = sourceFiles('shared', 'services', 'client', 'cli').flatMap(({ text, path }) =>
    parseLimits(text, path),
  );
  const sections = Object.entries(areas).map(([area, heading]) => {
    const rows = limits
      .filter((limit) => limit.area === area)
      .map(({ input, value, beyond }) => [input, value, beyond]);
    return `### ${heading}\n\n${markdownTable([['Input', 'Limit', 'Beyond the limit'], ...rows])}`;
  });
  return { limits: sections.join('\n\n') };
}

/** @throws Error if a tag is incomplete, or is not followed by a declaration whose value is a number */
export function parseLimits(source: string, path: string): Limit[] {
  const documented = [...source.matchAll(/\/\*\*(.*?)\*\/\s*([^\n]*)/gs)];
  return documented
    .filter(([, comment = '']) => comment.includes('@limit'))
    .map(([, comment = '', declaration = '']) => parseLimit(comment, declaration, path));
}

function parseLimit(comment: string, declaration: string, path: string): Limit {
  const text = comment.replaceAll(/\s*\n\s*\*?/g, ' ').replaceAll(/ +/g, ' ');
  const [, input, area = '', beyond] = /^ ?(.+?)\.? @limit (\w+) (.+?)\.? ?$/.exec(text) ?? [];
  if (input === undefined || beyond === undefined || !(area in areas)) {
    throw new Error(
      `${path}: write "INPUT @limit AREA RESULT", with one of the areas of limits.ts, for: ${declaration}`,
    );
  }
  const [, name, expression] = /(\w+)(?::| =) ([\d_ *+<()-]+)[;,]$/.exec(declaration) ?? [];
  if (name === undefined || expression === undefined) {
    throw new Error(`${path}: the value of a limit must be arithmetic on numbers: ${declaration}`);
  }
  return { area, input, value: formatValue(name, Number(runInNewContext(expression))), beyond };
}

function formatValue(name: string, value: number): string {
  if (name.endsWith('Ms')) return `\`${formatDuration(value)}\``;
  if (name.endsWith('Bytes')) return formatBytes(value);
  return value.toLocaleString('en-US');
}

/** Uses the largest unit that keeps the value exact. */
export function formatBytes(bytes: number): string {
  const units = ['bytes', 'KiB', 'MiB', 'GiB'];
  const power = units.findLastIndex((_, index) => bytes % 1024 ** index === 0);
  return `${(bytes / 1024 ** power).toLocaleString('en-US')} ${units[power]}`;
}
