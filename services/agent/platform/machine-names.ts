// Reads the machine's names and IDs, and compares its names with a node's name.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { promisify } from 'node:util';
import { ignoreErrors } from '../../../shared/errors.ts';
import { type Identity, parseIdentity } from '../../../shared/model/identity.ts';
import { isInContainer } from './container.ts';
import { readMachineId } from './machine-id.ts';

export interface Machine {
  readonly hostname: string;
  readonly machineId: string | undefined;
  /** The firmware's ID, which differs on a cloned VM even if the machine ID does not. Only root can read it. */
  readonly productUuid?: string;
  /** The host names that /etc/hostname can give the next boot. */
  readonly staticNames?: readonly string[];
  readonly isContainer?: boolean;
}

export interface MachineNames extends Machine {
  /** Undefined if the lookup failed or timed out. */
  readonly fqdn: string | undefined;
}

export interface MachineReader {
  read(): Machine;
  /** Also looks up the FQDN, which can wait for DNS. */
  readNames(): Promise<MachineNames>;
}

export const thisMachine: MachineReader = { read: readMachine, readNames: readMachineNames };

export const hostnameFile = '/etc/hostname';

/** The kernel's limit. */
const maxHostnameLength = 64;
const lookupTimeoutMs = 1_500;

/** Matches the names that many unconfigured machines share. */
const placeholderName =
  /^(?:(?:ip6-)?(?:localhost|loopback)\d*|localdomain|none|unknown|unassigned|unassigned-hostname)(?:\.|$)/;

async function readMachineNames(): Promise<MachineNames> {
  const fqdn = await promisify(execFile)('hostname', ['-f'], { timeout: lookupTimeoutMs }).then(
    ({ stdout }) => stdout.trim(),
    () => undefined,
  );
  return { ...readMachine(), fqdn };
}

function readMachine(): Machine {
  const read = (path: string) => ignoreErrors(() => readFileSync(path, 'utf8')) ?? '';
  return {
    hostname: hostname(),
    machineId: readMachineId(),
    productUuid: read('/sys/class/dmi/id/product_uuid').trim(),
    staticNames: namesInHostnameFile(read(hostnameFile)),
    isContainer: isInContainer(),
  };
}

/** Returns the file's name as it is written, and as systemd sets it after dropping invalid characters. */
export function namesInHostnameFile(text: string): Identity[] {
  const lines = text.split(/[\r\n]/).map((line) => line.trim());
  const written = lines.find((line) => line !== '' && !line.startsWith('#')) ?? '';
  const cleaned = written
    .replaceAll(/[^a-z0-9.-]/gi, '')
    .replaceAll(/^[.-]+|(?<=\.)[.-]+|(?<=-)\.+/g, '')
    .slice(0, maxHostnameLength)
    .replace(/[.-]$/, '');
  return [...new Set([written, cleaned].flatMap((name) => usableName(name) ?? []))];
}

/** Returns the FQDN, or else the host name, or undefined if neither is usable. */
export function preferredName(names: MachineNames): Identity | undefined {
  const fqdn = usableName(names.fqdn ?? '');
  return fqdn?.includes('.') ? fqdn : usableName(names.hostname);
}

/** Returns true if the machine has this name, apart from a gained or lost domain. */
export function hasName(names: MachineNames, other: string): boolean {
  const host = usableName(names.hostname);
  const name = preferredName(names);
  // Whether the lookup finds a domain depends on DNS being up. That must not rename, and so reprovision, a node.
  const losesDomain = name === host && other.startsWith(`${host}.`);
  return host === other || isSameHost(name, other) || losesDomain;
}

/** Returns true if the names differ only in that one has a domain, or has a placeholder for a domain. */
export function isSameHost(name: string | undefined, other: string): boolean {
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
