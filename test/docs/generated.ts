// Renders the tables in the manual whose text is defined in the code. A page marks each one with
// <!-- generated: NAME --> and <!-- end generated -->. Also renders the JSON Schema of a profiles file.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { projectRoot } from '../../cli/files/project-root.js';
import { profilesSchema } from '../../services/provisioner/configuration/profiles/schema.js';
import { findingCodes, rules } from '../../services/provisioner/diagnosis/rules.js';
import { fillIn, renderAdvice } from '../../shared/model/advice.js';
import { type Cause, causes, recordFailures } from '../../shared/model/causes.js';

/** A header row followed by the body rows. */
type Table = readonly (readonly string[])[];

/** The generated tables by page and region name. */
const pages: Readonly<Record<string, Readonly<Record<string, Table>>>> = {
  'docs/reference/findings.md': {
    findings: [
      ['Code', 'Severity', 'Health', 'Meaning', 'Next step'],
      ...findingCodes.map((code) => {
        const { severity, health, meaning, advice, startsWithRemedy } = rules[code];
        const remedy = startsWithRemedy
          ? 'Follow the remedy that "slipway why NAME" gives for the reason. '
          : '';
        return [
          `\`${code}\``,
          `\`${severity}\``,
          health.toLowerCase(),
          meaning,
          withCodeSpans(`${remedy}${renderAdvice(advice)}`),
        ];
      }),
    ],
  },
  'docs/reference/outcomes-and-errors.md': {
    reasons: [
      ['Reason', 'Meaning', 'Action'],
      ...Object.entries<Cause>(recordFailures).map(([code, row]) => [`\`${code}\``, ...describeCause(row)]),
    ],
    causes: [
      ['Cause', 'Outcome or reason', 'Meaning', 'Action'],
      ...Object.entries<Cause>(causes)
        // Only records have CONFIGURED_ELSEWHERE.
        .filter(
          ([code, { refines, deferredBy }]) => code !== 'CONFIGURED_ELSEWHERE' && (refines ?? deferredBy),
        )
        .map(([code, row]) => [`\`${code}\``, `\`${row.refines ?? 'DEFERRED'}\``, ...describeCause(row)]),
    ],
  },
};

export interface GeneratedPage {
  /** Relative to the project root. */
  readonly path: string;
  readonly current: string;
  /** The page with every region regenerated. */
  readonly expected: string;
}

/** @throws Error if a page lacks the markers for one of its tables */
export function generatedPages(): GeneratedPage[] {
  return [...markdownPages(), schemaPage()];
}

function schemaPage(): GeneratedPage {
  const path = 'docs/reference/profiles.schema.json';
  const schema = z.toJSONSchema(profilesSchema, { io: 'input', target: 'draft-7' });
  const current = readFileSync(join(projectRoot(), path), 'utf8');
  return { path, current, expected: `${JSON.stringify(schema, undefined, 2)}\n` };
}

function markdownPages(): GeneratedPage[] {
  return Object.entries(pages).map(([path, regions]) => {
    const current = readFileSync(join(projectRoot(), path), 'utf8');
    let expected = current;
    for (const [name, rows] of Object.entries(regions)) {
      const region = new RegExp(`(?<=<!-- generated: ${name} -->\n).*?(?=<!-- end generated -->)`, 's');
      if (!region.test(expected)) throw new Error(`${path} has no generated region "${name}"`);
      expected = expected.replace(region, () => `\n${markdown(rows)}\n\n`);
    }
    return { path, current, expected };
  });
}

function describeCause({ meaning, remedy, source }: Cause): string[] {
  return [capitalise(fillIn(meaning)), withCodeSpans(renderAdvice(remedy, { source }))];
}

function markdown([header = [], ...body]: Table): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(header), `|${'---|'.repeat(header.length)}`, ...body.map(line)].join('\n');
}

/** Advice has its commands in double quotes. */
function withCodeSpans(advice: string): string {
  return advice.replaceAll(/"(slipway [^"]*)"/g, '`$1`');
}

/** Leaves a leading setting name, such as helper_timeout, unchanged. */
function capitalise(text: string): string {
  return text.replace(/^[a-z](?=[a-z-]*( |$))/, (letter) => letter.toUpperCase());
}
