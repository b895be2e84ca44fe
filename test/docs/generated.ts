// Renders the parts of the manual whose text is defined in the code. A page marks each one with
// <!-- generated: NAME --> and <!-- end generated -->. Also renders the JSON Schema of a profiles file.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { projectRoot } from '../../cli/files/project-root.ts';
import { profilesSchema } from '../../services/provisioner/content/profiles/schema.ts';
import { agentRegions } from './agent.ts';
import { clientRegions } from './client.ts';
import { commandRegions } from './commands.ts';
import { findingRegions } from './findings.ts';
import { limitRegions } from './limits.ts';
import type { Regions } from './markdown.ts';
import { mockNodeRegions } from './mock-node.ts';
import { monitoringRegions } from './monitoring.ts';
import { callLimitRegions, roleRegions } from './rpcs.ts';
import { settingRegions } from './settings.ts';
import { siteRegions } from './site.ts';

export interface GeneratedPage {
  /** Relative to the project root. */
  readonly path: string;
  readonly current: string;
  /** The page with every region regenerated. */
  readonly expected: string;
}

/** @throws Error if a page lacks the markers for one of its regions */
export async function generatedPages(): Promise<GeneratedPage[]> {
  return [
    markdownPage('docs/reference/agent.md', agentRegions()),
    markdownPage('docs/reference/cli.md', await commandRegions()),
    markdownPage('docs/reference/configuration.md', settingRegions()),
    markdownPage('docs/reference/findings.md', findingRegions()),
    markdownPage('docs/reference/limits.md', { ...limitRegions(), ...callLimitRegions() }),
    markdownPage('docs/security.md', roleRegions()),
    markdownPage('docs/reference/client.md', clientRegions()),
    markdownPage('docs/reference/mock-node.md', mockNodeRegions()),
    markdownPage('docs/reference/site.md', siteRegions()),
    markdownPage('docs/reference/metrics-and-alerts.md', await monitoringRegions()),
    schemaPage(),
  ];
}

function schemaPage(): GeneratedPage {
  const path = 'docs/reference/profiles.schema.json';
  const schema = z.toJSONSchema(profilesSchema, { io: 'input', target: 'draft-7' });
  const current = readFileSync(join(projectRoot(), path), 'utf8');
  return { path, current, expected: `${JSON.stringify(schema, undefined, 2)}\n` };
}

function markdownPage(path: string, regions: Regions): GeneratedPage {
  const current = readFileSync(join(projectRoot(), path), 'utf8');
  let expected = current;
  for (const [name, text] of Object.entries(regions)) {
    const region = new RegExp(`(?<=<!-- generated: ${name} -->\n).*?(?=<!-- end generated -->)`, 's');
    if (!region.test(expected)) throw new Error(`${path} has no generated region "${name}"`);
    expected = expected.replace(region, () => `\n${text}\n\n`);
  }
  return { path, current, expected };
}
