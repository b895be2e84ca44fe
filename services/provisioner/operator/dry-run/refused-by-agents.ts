// Predicts the parts of a reply that an agent would reject with ARGUMENT_INVALID or PROVISIONING_ENABLED. An agent may
// reject more, depending on its own directories and keys.

import type { HelperReply } from '../../model/helper.js';

const provisionKey = 'plugin.choria.server.provision';
const trueValues = new Set(['1', 'true', 'yes', 'y', 'on', 't']);

/**
 * Returns human-readable warnings, each starting with a key's path.
 *
 * @param provisioningByDefault true if the node is in provisioning mode unless its configuration disables it
 */
export function refusedByAgents(
  { configuration, actionPolicies, opaPolicies, files }: HelperReply,
  provisioningByDefault: boolean,
): string[] {
  return [
    ...[...configuration].flatMap(([key, value]) => {
      const problem = settingProblem(key, value);
      return problem === undefined ? [] : [`configuration: ${quote(key)} ${problem}; agents reject this`];
    }),
    ...policyProblems('action_policies', actionPolicies, '.policy'),
    ...policyProblems('opa_policies', opaPolicies, '.rego'),
    // With files, only an explicit setting keeps the node in provisioning mode.
    ...provisioningProblems(configuration, provisioningByDefault && files.length === 0),
  ];
}

function settingProblem(key: string, value: string): string | undefined {
  if (/[\r\n]/.test(key) || /[\r\n]/.test(value)) return 'contains a line break';
  return /^[^=#\s](?:[^=]*[^=\s])?$/.test(key) ? undefined : 'is not a valid setting name';
}

function policyProblems(path: string, policies: ReadonlyMap<string, string>, suffix: string): string[] {
  return [...policies.keys()].flatMap((name) => {
    const isValid = name.endsWith(suffix) && name.length > suffix.length && !/[/\\]/.test(name);
    if (isValid) return [];
    return [`${path}: ${quote(name)} is not a file name that ends in ${suffix}; agents reject this`];
  });
}

function provisioningProblems(
  configuration: ReadonlyMap<string, string>,
  provisioningByDefault: boolean,
): string[] {
  if (configuration.size === 0) return [];
  const setting = configuration.get(provisionKey);
  const enables = setting === undefined ? provisioningByDefault : trueValues.has(setting.toLowerCase());
  if (!enables) return [];
  const why =
    setting === undefined
      ? "is not set, and the node's token leaves provisioning on"
      : 'leaves provisioning on';
  return [`configuration.${provisionKey}: ${why}: the node would refuse to restart (PROVISIONING_ENABLED)`];
}

function quote(name: string): string {
  return JSON.stringify(name.length > 100 ? `${name.slice(0, 100)}…` : name);
}
