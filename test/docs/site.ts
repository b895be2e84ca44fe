// Renders the manual's tables of a site's files, its production settings and the parameters of its database URL.

import { describedFiles } from '../../cli/site/file-table.ts';
import { recommendedSettings } from '../../cli/site/recommended-settings.ts';
import { variableOf } from '../../services/provisioner/state/store/postgres/url.ts';
import { markdownTable, type Regions } from './markdown.ts';

export function siteRegions(): Regions {
  return {
    files: filesTable(),
    'production settings': productionTable(),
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

function productionTable(): string {
  const rows = recommendedSettings.map(({ setting, value, reason, acceptsAnyValue }) => [
    `\`${setting}: ${value}\``,
    reason.replaceAll(/"(slipway [^"]*)"/g, '`$1`'),
    acceptsAnyValue ? 'Any explicit value' : 'Only this value',
  ]);
  return markdownTable([['Setting', 'Effect', '`config check` accepts'], ...rows]);
}

function parametersTable(): string {
  const rows = Object.entries(variableOf).map(([name, variable]) => [
    `\`${name}\``,
    variable === undefined ? '' : `\`${variable}\``,
  ]);
  return markdownTable([['Parameter', 'Environment variable'], ...rows]);
}
