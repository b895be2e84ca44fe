// Three network namespaces: a site, a NAT router that drops all inbound connections, and a node behind it.
// Nothing is changed in the machine's own namespace.

import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { onTestFinished } from 'vitest';

const roles = ['site', 'router', 'node'] as const;

type Role = (typeof roles)[number];

/** From the ranges for documentation (RFC 5737) and private networks (RFC 1918). */
export const natAddresses = { site: '198.51.100.1', router: '198.51.100.2', node: '192.168.77.2' } as const;

const gateway = '192.168.77.1';

const rules = `
table ip nat {
  chain postrouting { type nat hook postrouting priority 100; oifname "wan" masquerade; }
}
table ip filter {
  chain input { type filter hook input priority 0; policy drop; }
  chain forward {
    type filter hook forward priority 0; policy drop;
    iifname "lan" accept
    ct state established,related accept
  }
}`;

/** Returns why this machine cannot create the namespaces, or undefined if it can. */
export function whyNoNat(): string | undefined {
  if (process.getuid?.() !== 0) return 'network namespaces need root';
  for (const [program, name] of [
    ['ip', 'iproute2'],
    ['ss', 'iproute2'],
    ['nft', 'nftables'],
  ] as const) {
    if (spawnSync(program, ['-V']).error !== undefined) return `${name} is not installed`;
  }
  const namespace = `slipway-${randomBytes(4).toString('hex')}`;
  const { status, stderr } = spawnSync('ip', ['netns', 'add', namespace], { encoding: 'utf8' });
  if (status !== 0) return `cannot create a network namespace: ${stderr.trim()}`;
  execFileSync('ip', ['netns', 'delete', namespace]);
  return undefined;
}

export class Nat {
  readonly #prefix = `slipway-${randomBytes(4).toString('hex')}`;

  /** Creates the namespaces, and deletes them after the test. */
  constructor() {
    for (const role of roles) {
      execFileSync('ip', ['netns', 'add', this.#name(role)]);
      onTestFinished(() => void execFileSync('ip', ['netns', 'delete', this.#name(role)]));
      this.run(role, 'ip link set lo up');
    }
    this.run('router', `ip link add name wan type veth peer name eth0 netns ${this.#name('site')}`);
    this.run('router', `ip link add name lan type veth peer name eth0 netns ${this.#name('node')}`);
    for (const [role, device, address] of [
      ['site', 'eth0', natAddresses.site],
      ['router', 'wan', natAddresses.router],
      ['router', 'lan', gateway],
      ['node', 'eth0', natAddresses.node],
    ] as const) {
      this.run(role, `ip address add ${address}/24 dev ${device} && ip link set dev ${device} up`);
    }
    this.run('node', `ip route add default via ${gateway}`);
    // With a route to the node, only the firewall keeps the site from reaching it.
    this.run('site', `ip route add default via ${natAddresses.router}`);
    this.run('router', 'echo 1 >/proc/sys/net/ipv4/ip_forward && cat | nft -f -', rules);
  }

  /** Returns the words that run a command in a namespace. */
  enter(role: Role): string[] {
    return ['ip', 'netns', 'exec', this.#name(role)];
  }

  /** Runs a shell command in a namespace and returns its output. */
  run(role: Role, command: string, input = ''): string {
    const [program = '', ...args] = this.enter(role);
    return execFileSync(program, [...args, 'sh', '-c', command], { input, encoding: 'utf8' });
  }

  #name(role: Role): string {
    return `${this.#prefix}-${role}`;
  }
}
