// Lists the machine's network interfaces, including those that are down.

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { isIPv4, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { readOrEmpty } from '../../../shared/files/text-file.ts';

/** An interface, in the format of `ip -json address`. */
interface Link {
  readonly ifname: string;
  readonly address?: string | undefined;
  readonly operstate?: string | undefined;
  readonly mtu?: number | undefined;
  readonly addr_info?: readonly { readonly local?: string; readonly prefixlen?: number }[];
}

/** Returns the `network.interfaces` fact: one entry for each interface, with all its addresses. */
export function readInterfaces(): object[] {
  const defaultName = defaultInterface();
  return readLinks().map(({ ifname, address, operstate, mtu, addr_info = [] }) => {
    const addresses = addr_info.flatMap(({ local }) => local ?? []);
    const ipv6 = addresses.filter((each) => isIPv6(each));
    return {
      name: ifname,
      mac: address?.match(/^(?:[0-9a-f]{2}:){5,}[0-9a-f]{2}$/)?.[0],
      ipv4: preferRoutable(addresses.filter((each) => isIPv4(each))),
      ipv6: preferRoutable(ipv6),
      addresses: addr_info.flatMap(({ local, prefixlen }) => (local ? `${local}/${prefixlen}` : [])),
      state: operstate?.toLowerCase(),
      mtu,
      default: ifname === defaultName,
    };
  });
}

function preferRoutable(addresses: readonly string[]): string | undefined {
  return addresses.find((each) => !/^(?:fe80:|169\.254\.)/.test(each)) ?? addresses[0];
}

function readLinks(): Link[] {
  try {
    return JSON.parse(execFileSync('ip', ['-json', 'address'], { encoding: 'utf8', maxBuffer: 2 ** 25 }));
  } catch {
    // Without iproute2, only the addresses of running interfaces are known. An alias is named INTERFACE:LABEL.
    const running = Object.entries(networkInterfaces());
    return readdirSync('/sys/class/net')
      .filter((name) => read(`/sys/class/net/${name}/mtu`) !== '')
      .map((name) => ({
        ifname: name,
        address: read(`/sys/class/net/${name}/address`),
        operstate: read(`/sys/class/net/${name}/operstate`),
        mtu: Number(read(`/sys/class/net/${name}/mtu`)),
        addr_info: running
          .flatMap(([label, addresses = []]) => (label.split(':')[0] === name ? addresses : []))
          .map(({ address, cidr }) => ({ local: address, prefixlen: Number(cidr?.split('/')[1]) })),
      }));
  }
}

/** Returns the interface of the first IPv4 default route, or else of the first IPv6 one. */
function defaultInterface(): string | undefined {
  const ipv4 = /^([^*\s]\S*)\t0{8}(?:\t\S+){5}\t0{8}\t/m.exec(read('/proc/net/route'));
  return (ipv4 ?? /^0{32} 00 .* (?!lo$)(\S+)$/m.exec(read('/proc/net/ipv6_route')))?.[1];
}

function read(path: string): string {
  return readOrEmpty(path).trim();
}
