// Renders the agent's commands and the variables of its hooks from their definitions.

import {
  nodeVariables,
  secretSettings,
  stepVariables,
} from '../../services/agent/platform/hook-environment.ts';
import { usage } from '../../services/agent/program.ts';
import { codeBlock, paragraph } from './help-text.ts';
import { markdownTable, type Regions } from './markdown.ts';

export function agentRegions(): Regions {
  return {
    commands: codeBlock('text', [usage.trim()]),
    'hook-variables': `${variablesTable()}\n\n${withheldSettings()}`,
  };
}

function variablesTable(): string {
  const variables = Object.entries({ ...nodeVariables, ...stepVariables });
  return markdownTable([['Variable', 'Value'], ...variables.map(([name, value]) => [`\`${name}\``, value])]);
}

function withheldSettings(): string {
  const names = new Intl.ListFormat('en-GB').format(secretSettings.map((name) => `\`${name}\``));
  return paragraph(`Hooks do not inherit the settings that can hold a secret: ${names}.`);
}
