// Renders the parts of the manual whose text is defined in the code. A page marks each one with
// <!-- generated: NAME --> and <!-- end generated -->. Also renders the JSON Schema of a profiles file.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { projectRoot } from '../../cli/files/project-root.js';
import { profilesSchema } from '../../services/provisioner/content/profiles/schema.js';
import { agentRegions } from './agent.js';
import { clientRegions } from './client.js';
import { commandRegions } from './commands.js';
import { findingRegions } from './findings.js';
import { limitRegions } from './limits.js';
import type { Regions } from './markdown.js';
import { mockNodeRegions } from './mock-node.js';
import { monitoringRegions } from './monitoring.js';
import { callLimitRegions, roleRegions } from './rpcs.js';
import { settingRegions } from './settings.js';
import { siteRegions } from './site.js';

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
