// Formats nodes as an Ansible inventory in YAML, with a group for each profile.

import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { CommandError } from '../../command-error.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import { type ExportedNode, excerpt, groupBy, ipAddressOf, sanitize, type Warn } from './export.ts';

/** A host with such a name would receive the plays for a group, or the tasks for the control machine. */
const reservedHost = /^(?:all|ungrouped|profile_\w*|localhost|127\.0\.0\.1)$/;
/** In the JSON of ansible-inventory, such a key turns its whole object into another type. */
const reservedLabel = /^__ansible/;

/** @throws CommandError if two profiles would share a group */
export function ansibleInventory(nodes: readonly ExportedNode[], warn: Warn): string {
  const reserved = nodes.map(({ record }) => record.identity).filter((name) => reservedHost.test(name));
  if (reserved.length > 0) warn(`nodes left out, because Ansible reserves their names: ${excerpt(reserved)}`);
  const groups = groupBy(
    nodes.filter(({ record }) => !reservedHost.test(record.identity)),
    ({ record: { profile } }) => (profile === undefined ? 'ungrouped' : `profile_${sanitize(profile)}`),
  );
  const lines = [...groups].flatMap(([group, members]) => {
    const profiles = [...new Set(members.map(({ record }) => record.profile ?? ''))];
    if (profiles.length > 1)
      throw new CommandError(
        `the profiles ${excerpt(profiles)} would share the Ansible group ${group}; rename one and update its nodes`,
      );
    return [`${group}:`, '  hosts:', ...members.flatMap((node) => hostLines(node, warn))];
  });
  return `${lines.join('\n') || 'all: {}'}\n`;
}

/** The tag `!unsafe` keeps Ansible from evaluating text as a template. On a mapping, it also covers the keys. */
function hostLines({ record, host }: ExportedNode, warn: Warn): string[] {
  const names = Object.keys(record.labels).sort();
  const reserved = names.filter((name) => reservedLabel.test(name));
  if (reserved.length > 0)
    warn(`labels of ${record.identity} left out, because Ansible reserves their names: ${excerpt(reserved)}`);
  const labels = names
    .filter((name) => !reserved.includes(name))
    .map((name) => `${quote(name)}: ${quote(record.labels[name])}`);
  const facts = {
    profile: record.profile,
    state: enumName(NodeState, record.state),
    address: ipAddressOf(record),
    version: record.version,
  };
  const fields = Object.entries(facts).map(([name, value]) => `${name}: ${quote(value)}`);
  return [
    `    ${quote(record.identity)}:`,
    ...(host === record.identity ? [] : [`      ansible_host: ${quote(host)}`]),
    `      slipway: !unsafe {${fields.join(', ')}}`,
    `      slipway_labels: !unsafe {${labels.join(', ')}}`,
  ];
}

/** Ansible reads YAML 1.1, which rejects some characters and takes others for line breaks. Escapes are safe. */
function quote(text = ''): string {
  return JSON.stringify(text).replaceAll(
    /[^ -~]/gu,
    (character) => `\\U${character.codePointAt(0)?.toString(16).padStart(8, '0')}`,
  );
}
