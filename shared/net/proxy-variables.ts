// Detects proxy variables that other programs would apply to a connection. Slipway does not use them.

import { parseIp } from './addresses.ts';

/** Returns the variable that asks for a proxy to `url`, unless NO_PROXY excludes the host or it is local. */
export function proxyVariableFor({ protocol, hostname }: URL, env: NodeJS.ProcessEnv): string | undefined {
  const host = hostname.replace(/^\[|\]$/g, '');
  const ip = parseIp(host);
  const isExcluded = (entry: string) => {
    const [address = '', bits] = entry.split('/');
    const network = parseIp(address);
    if (ip && network?.kind() === ip.kind() && bits)
      return Number(bits) <= ip.toByteArray().length * 8 && ip.match(network, Number(bits));
    return entry === '*' || host === entry || `.${host}`.endsWith(`.${entry.replace(/^\*?\.|:\d+$/g, '')}`);
  };
  const exclusions = (env.no_proxy || env.NO_PROXY)?.toLowerCase().match(/[^\s,]+/g) ?? [];
  if (host === 'localhost' || ip?.range() === 'loopback' || exclusions.some(isExcluded)) return undefined;
  const names = [`${protocol.slice(0, -1)}_proxy`, 'all_proxy'];
  return names.flatMap((name) => [name, name.toUpperCase()]).find((name) => env[name]);
}
