// Formats the changes that `init --force` has made to an existing site.

import { misplacedContent } from '../../../shared/config/misplaced.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { indented } from '../../presentation/text/wrap.ts';
import type { CreatedSite } from '../../site/create/create-site.ts';
import { secretsReminder } from '../../site/kubernetes/reminder.ts';
import type { Runtime } from '../../site/runtime/runtime.ts';
import { lineWidth, prose } from './paragraphs.ts';

const maxValueLength = 200;
const hidden = '(not shown)';

/** Returns the changed settings, the copies of the old files, and the steps that the changes need. */
export function describeChanges(site: string, created: CreatedSite, runtime: Runtime): string {
  const { settings, preset, copies } = created;
  const lines = settings.flatMap(({ path, changes }) => {
    if (changes === undefined)
      return [
        prose(
          `${path} was missing or empty, and has only the settings of init. Add your own again, such as join rules.`,
        ),
      ];
    if (changes.length === 0) return [];
    const rows = changes.flatMap(({ setting, before, after }) => {
      const row = `${setting}: ${formatValue(setting, before)} -> ${formatValue(setting, after)}`;
      return indented(printable(row), 2, lineWidth);
    });
    return [prose(`Changed in ${path}:`), ...rows];
  });
  if (lines.length === 0) lines.push('No setting was reset.');
  else if (settings.some(({ changes }) => changes?.length))
    lines.push('All other settings in the existing files were kept.');
  const notes: string[] = [];
  if (preset.isConversion)
    notes.push('A safeguard that is not set, such as node_keys, has its safe default.');
  if (created.newDigestKey !== undefined)
    notes.push(
      `Created a new key in ${created.newDigestKey}. If the site had another, put that back, because the stored secrets need it. Otherwise, plans list each node as unknown until its next update.`,
    );
  for (const path of preset.removedFiles) notes.push(`Removed ${path}`);
  for (const copy of copies) notes.push(`Kept the old version as ${copy}`);
  if (runtime === 'kubernetes') notes.push(...secretsReminder(site));
  if (runtime !== 'systemd') notes.push('Restart the services.');
  lines.push(...notes.map(prose));
  return `\n${lines.join('\n')}\n`;
}

/** No setting that `init` writes takes a secret, but a command's arguments or a value in the wrong place can be one. */
function formatValue(setting: string, value: unknown): string {
  if (value === undefined) return '(not set)';
  if ([value].flat().some(mayBeSecret)) return hidden;
  const text = setting === 'helper' ? withoutArguments(String(value)) : JSON.stringify(value);
  return text.length > maxValueLength ? `${text.slice(0, maxValueLength)}...` : text;
}

function mayBeSecret(value: unknown): boolean {
  if (typeof value === 'object') return value !== null;
  const text = String(value);
  const isRandom = /^[\w+=-][\w+/=-]{19,}$/.test(text);
  return isRandom || misplacedContent(text) !== undefined;
}

function withoutArguments(command: string): string {
  const [program = ''] = /^(?:'[^']*'|[^\s=])*/.exec(command.trim()) ?? [];
  return program === command.trim() ? program : `${program} ${hidden}`;
}
