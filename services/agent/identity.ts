// Chooses the node's identity if the settings do not name one.

import { execFile } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { hostname } from 'node:os';
import { promisify } from 'node:util';
import { ConfigError } from '../../shared/config-error.js';
import { type Identity, parseIdentity } from '../../shared/model/identity.js';
import { readMachineId } from './platform/machine-id.js';

export interface MachineNames {
  readonly hostname: string;
  /** Undefined if the lookup failed or timed out. */
  readonly fqdn: string | undefined;
  readonly machineId: string | undefined;
}

/** The node as it was at its last start. */
export interface PreviousNode {
  readonly identity: Identity;
  /** False if the node has never been configured, or if its disk comes from another machine. */
  readonly wasConfiguredHere: boolean;
}

const lookupTimeoutMs = 1_500;

/** Matches the names that many unconfigured machines share. */
const placeholderName =
  /^(?:(?:ip6-)?(?:localhost|loopback)\d*|localdomain|none|unknown|unassigned|unassigned-hostname)(?:\.|$)/;

const derivedName = /^node-[0-9a-f]{16}$/;

export async function readMachineNames(): Promise<MachineNames> {
  const fqdn = await promisify(execFile)('hostname', ['-f'], { timeout: lookupTimeoutMs }).then(
    ({ stdout }) => stdout.trim(),
    () => undefined,
  );
  return { hostname: hostname(), fqdn, machineId: readMachineId() };
}

/**
 * Returns the FQDN, the host name, or a name derived from the machine ID, whichever is the first usable one.
 * Keeps the previous identity unless the machine has a really different name.
 *
 * @throws ConfigError if the machine has neither a usable name nor a machine ID
 */
export function defaultIdentity(
  names: MachineNames,
  previous: PreviousNode | undefined,
  warn: (message: string) => void,
): Identity {
  const host = usableName(names.hostname);
  const fqdn = usableName(names.fqdn ?? '');
  const name = fqdn?.includes('.') ? fqdn : host;
  // Whether the lookup finds a domain depends on DNS being up. That must not rename, and so reprovision, a node.
  const losesDomain = name === host && previous?.identity.startsWith(`${host}.`) === true;
  if (
    previous !== undefined &&
    (host === previous.identity || isSameHost(name, previous.identity) || losesDomain)
  )
    return previous.identity;
  if (name !== undefined && (host !== undefined || !previous?.wasConfiguredHere)) return name;

  const problem = `the host name ${JSON.stringify(names.hostname)} cannot identify this machine`;
  // machine-id(5) asks applications to expose a keyed hash of the ID and not the ID itself.
  const hash =
    names.machineId && createHmac('sha256', 'slipway identity').update(names.machineId).digest('hex');
  const derived = hash ? parseIdentity(`node-${hash.slice(0, 16)}`) : undefined;
  // A clone of a machine without a name has another machine ID, and so derives another name.
  if (previous?.wasConfiguredHere && !(derived !== undefined && derivedName.test(previous.identity))) {
    warn(`${problem}; keeping the identity ${previous.identity}`);
    return previous.identity;
  }
  if (derived === undefined) {
    const message = `is required: ${problem}, and /etc/machine-id is missing or empty`;
    throw new ConfigError("the agent's identity", [{ path: 'identity', message }]);
  }
  warn(`${problem}; using ${derived}, derived from the machine ID (set identity to choose a name)`);
  return derived;
}

/** Returns true if the names differ only in that one has a domain, or has a placeholder for a domain. */
function isSameHost(name: string | undefined, other: string): boolean {
  if (name === undefined) return false;
  const bare = (each: string) => each.replace(/\.(?:localdomain|local)$/, '');
  const [first, second] = [bare(name), bare(other)];
  return first === second || first === second.split('.')[0] || second === first.split('.')[0];
}

/** Returns the name as an identity, or undefined if it is invalid or a placeholder. */
export function usableName(name: string): Identity | undefined {
  const identity = parseIdentity(name.replace(/\.$/, ''));
  return identity === undefined || placeholderName.test(identity) ? undefined : identity;
}
