// Renders the manual's tables of a site's files and the parameters of its database URL.

import { describedFiles } from '../../cli/site/file-table.ts';
import { variableOf } from '../../services/provisioner/state/store/postgres/url.ts';
import { markdownTable, type Regions } from './markdown.ts';

export function siteRegions(): Regions {
  return {
    files: filesTable(),
    'database parameters': parametersTable(),
  };
}

function filesTable(): string {
  const rows = describedFiles.map(({ path, isSecret, description }) => [
    `\`${path}\``,
    isSecret ? 'yes' : '',
    description,
  ]);
  return markdownTable([['Path', 'Secret', 'Content'], ...rows]);
}

function parametersTable(): string {
  const rows = Object.entries(variableOf).map(([name, variable]) => [
    `\`${name}\``,
    variable === undefined ? '' : `\`${variable}\``,
  ]);
  return markdownTable([['Parameter', 'Environment variable'], ...rows]);
}
