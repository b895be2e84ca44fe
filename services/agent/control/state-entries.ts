// Lists the agent's own entries in its state directory.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** The agent's entries in state_dir. That directory may be shared, so no other entry is listed or searched. */
const ownEntries = [
  /^(?:agent\.sock|site-ca\.pem|(?:node-key|site-trust)\.json(?:\.new)?|activation\.(?:json|progress)(?:\.new)?|(?:activate|check|rollback|deactivate|upgrade)\.log)$/,
  /^service-[\w-]+\.(?:progress(?:\.new)?|(?:activate|check|rollback|deactivate)\.log)$/,
  /^(?:hook-failures\.log(?:\.new)?|server\.seed|ssl|ssl\/(?:private|csr)\.pem)$/,
  /^state(?:\/manifest\.json(?:\.new)?|\/(?:staging-(?:\d+|server\.seed|private\.pem|csr\.pem)|backup(?:-[\da-f-]{36})?)(?:\/\d+)?)?$/,
  /^state\/staging-trial(?:\/.+)?$/,
  /^state\/originals(?:\/[\da-f]{64})?$/,
];

/** Each directory follows its entries. */
export function stateEntries(stateDir: string, folder = ''): string[] {
  return readdirSync(join(stateDir, folder), { withFileTypes: true }).flatMap((entry) => {
    const name = join(folder, entry.name);
    if (entry.isSymbolicLink() || !ownEntries.some((pattern) => pattern.test(name))) return [];
    return [...(entry.isDirectory() ? stateEntries(stateDir, name) : []), join(stateDir, name)];
  });
}
