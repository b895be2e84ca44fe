// Invents facts with the names that the real agent reports, so that a site's templates can read them.

import { hash } from 'node:crypto';
import type { Architecture } from '../../../shared/agent/state/managed-settings.ts';
import type { Identity } from '../../../shared/model/identity.ts';

export interface Machine {
  readonly identity: Identity;
  readonly labels: Readonly<Record<string, string>>;
  readonly architecture: Architecture;
}

const machineNames: Readonly<Record<Architecture, string>> = { amd64: 'x86_64', arm64: 'aarch64' };

/** Returns the same facts for a machine in every boot. Its addresses are reserved for documentation. */
export function agentFactsOf({ identity, labels, architecture }: Machine): Record<string, unknown> {
  const digest = hash('sha256', identity, 'buffer');
  const id = digest.toString('hex', 0, 16);
  const serial = id.slice(0, 12).toUpperCase();
  const ipv4 = `192.0.2.${1 + (digest.readUInt16BE(0) % 254)}`;
  const ipv6 = `2001:db8::${(digest.readUInt16BE(2) + 0x1000).toString(16).slice(0, 4)}`;
  const ethernet = {
    name: 'eth0',
    mac: `02${id.slice(0, 10).replaceAll(/../g, ':$&')}`,
    ipv4,
    ipv6,
    addresses: [`${ipv4}/24`, `${ipv6}/64`],
    state: 'up',
    mtu: 1500,
    default: true,
  };
  return {
    hostname: identity.split('.', 1)[0],
    fqdn: identity,
    machine_id: id,
    labels,
    os: {
      name: 'Debian GNU/Linux',
      release: '12',
      codename: 'bookworm',
      architecture: machineNames[architecture],
    },
    kernel: { name: 'Linux', release: `6.1.0-18-${architecture}`, version: '#1 SMP Debian 6.1.76-1' },
    cpu: { count: 2, cores: 2, sockets: 1, model: 'Mock CPU', vendor: 'Slipway' },
    memory: { total_bytes: 8 * 2 ** 30 },
    disks: [
      { name: 'vda', size_bytes: 64 * 2 ** 30, type: 'SSD', model: 'Mock disk', serial_number: serial },
    ],
    network: { interfaces: [ethernet] },
    dmi: {
      vendor: 'Slipway',
      product: 'Mock node',
      serial_number: serial,
      uuid: id.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
    },
    virtualization: { virtual: true, type: 'kvm' },
  };
}
