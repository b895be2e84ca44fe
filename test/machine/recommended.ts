// Reads the services that the manual and the example site recommend, so that tests run their exact hooks.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { projectRoot } from '../../cli/files/project-root.ts';

export interface Service {
  readonly paths: readonly string[];
  readonly activate?: string;
  readonly check?: string;
  readonly rollback?: string;
  readonly deactivate?: string;
}

export interface ProfileFile {
  readonly path: string;
  readonly content: string;
}

/** The keys of a profile, a part or an agent's settings that can lead to a service. */
interface Section {
  readonly services?: Readonly<Record<string, Service>>;
  readonly files?: readonly ProfileFile[];
  readonly parts?: Readonly<Record<string, Section>>;
  readonly profiles?: readonly Section[];
}

export const guide = 'docs/guides/write-profiles.md';
export const exampleSite = 'examples/site/services.yaml';

function sectionsOf(path: string): Section[] {
  const text = readFileSync(join(projectRoot(), path), 'utf8');
  const blocks = [...text.matchAll(/^```yaml\n(.*?)^```/gms)].map(([, code = '']) => code);
  const documents: Section[] = (path.endsWith('.md') ? blocks : [text]).map((code) => parse(code));
  return documents.flatMap((each) => [each, ...Object.values(each.parts ?? {}), ...(each.profiles ?? [])]);
}

/** Returns the name and definition of each service in a YAML file, or in the YAML blocks of a page. */
export function servicesIn(path: string): [string, Service][] {
  return sectionsOf(path).flatMap((section) => Object.entries(section.services ?? {}));
}

/** Returns the guide's service of this name, or else the example site's. */
export function recommended(name: string): Service {
  const found = [guide, exampleSite].flatMap(servicesIn).find(([each]) => each === name);
  return found?.[1] ?? expect.fail(`Neither ${guide} nor ${exampleSite} has the service ${name}`);
}

/** Returns the unit that the guide delivers for `api`, with variables for the daemon in daemons.ts. */
export function apiUnit(variables: string): ProfileFile {
  const [unit = expect.fail(`${guide} delivers no unit for api`)] =
    sectionsOf(guide).find((section) => section.services?.api)?.files ?? [];
  return { ...unit, content: unit.content.replace('[Service]\n', `$&Environment=${variables}\n`) };
}
