// Chooses the node's identity if the settings do not name one.
//
// A name that differs from the previous identity makes the machine a new node, which deletes the former node's keys.
// The previous identity therefore stays if the name has only gained or lost a domain, where .local and .localdomain
// count as no domain, or if Slipway delivered the name. A configured node also keeps it if the host name is a
// placeholder, unless the disk is a copy with a new machine ID. For example, web-1.example.net stays that node if it
// boots as web-1 or localhost, and becomes a new node if it boots as web-2.

import { createHmac } from 'node:crypto';
import { ConfigError } from '../../shared/config-error.ts';
import { type Identity, parseIdentity } from '../../shared/model/identity.ts';
import { hasName, type MachineNames, preferredName, usableName } from './platform/machine-names.ts';

/** The node as it was at its last start. */
export interface PreviousNode {
  readonly identity: Identity;
  readonly wasConfigured: boolean;
  /** True if the disk is a copy, and has a new machine ID. */
  readonly isClone: boolean;
  /** The host names that its configurations have given the machine. */
  readonly deliveredNames?: readonly string[];
}

/** Returns true if the name has the form of one that is derived from a machine ID. */
export function isDerivedName(name: string): boolean {
  return /^node-[0-9a-f]{16}$/.test(name);
}

/**
 * Returns the FQDN, the host name, or a name derived from the machine ID, whichever is the first usable one.
 * Keeps the previous identity unless the machine has a different name that Slipway did not deliver.
 *
 * @throws ConfigError if the machine has neither a usable name nor a machine ID
 */
export function defaultIdentity(
  names: MachineNames,
  previous: PreviousNode | undefined,
  warn: (message: string) => void,
): Identity {
  const host = usableName(names.hostname);
  const name = preferredName(names);
  if (previous !== undefined && hasName(names, previous.identity)) return previous.identity;
  if (previous !== undefined && hasDeliveredName(names, previous)) return previous.identity;
  const own = previous?.isClone ? undefined : previous;
  if (name !== undefined && (host !== undefined || !own?.wasConfigured)) return name;

  const problem = `the host name ${JSON.stringify(names.hostname)} cannot identify this machine`;
  // machine-id(5) asks applications to expose a keyed hash of the ID and not the ID itself.
  const hash =
    names.machineId && createHmac('sha256', 'slipway identity').update(names.machineId).digest('hex');
  const derived = hash ? parseIdentity(`node-${hash.slice(0, 16)}`) : undefined;
  if (own !== undefined && own.identity !== derived && (own.wasConfigured || isDerivedName(own.identity))) {
    warn(`${problem}; keeping the identity ${own.identity}`);
    return own.identity;
  }
  if (derived === undefined) {
    const message = `is required: ${problem}, and /etc/machine-id is missing or empty`;
    throw new ConfigError("the agent's identity", [{ path: 'identity', message }]);
  }
  warn(`${problem}; using ${derived}, derived from the machine ID (set identity to choose a name)`);
  return derived;
}

function hasDeliveredName(names: MachineNames, previous: PreviousNode): boolean {
  const { identity, wasConfigured, isClone, deliveredNames = [] } = previous;
  // A clone in another domain can share the first label of the node's name.
  return deliveredNames.some((name) =>
    identity.startsWith(`${name}.`)
      ? wasConfigured && !isClone && usableName(names.hostname) === name
      : hasName(names, name),
  );
}
