// Parses and applies a CA's name constraints (RFC 5280, section 4.2.1.10).

import ipaddr from 'ipaddr.js';
import { Name } from '../../../../shared/trust/x509.ts';
import type { DerNode } from '../csr/der.ts';

/** The kinds have OpenSSL's labels. In a constraint, an IP value is a CIDR range. */
export interface GeneralName {
  readonly kind: 'DNS' | 'IP' | 'dirName' | 'email' | 'URI';
  readonly value: string;
}

export type NameConstraints = Readonly<Record<'permitted' | 'excluded', readonly GeneralName[]>>;

const textKinds: Readonly<Record<number, GeneralName['kind']>> = { 1: 'email', 2: 'DNS', 6: 'URI' };

/** Returns an empty list for other kinds of name. @throws Error if the name is malformed */
export function parseGeneralName({ tag, content }: DerNode): GeneralName[] {
  const kind = textKinds[tag & 0x1f];
  if (kind !== undefined) return [{ kind, value: content.toString('latin1') }];
  if (tag === 0xa4) return [{ kind: 'dirName', value: new Name(new Uint8Array(content)).toString() }];
  if (tag !== 0x87) return [];
  const address = [...content];
  const mask = address.splice(content.length < 16 ? 4 : 16);
  const prefix = mask.length === 0 ? undefined : ipaddr.fromByteArray(mask).prefixLengthFromSubnetMask();
  if (prefix === null) throw new Error('a name constraint has an invalid netmask');
  return [
    { kind: 'IP', value: `${ipaddr.fromByteArray(address)}${prefix === undefined ? '' : `/${prefix}`}` },
  ];
}

/** @throws Error if the extension is malformed */
export function parseNameConstraints(extension: DerNode): NameConstraints {
  const subtrees = (tag: number) =>
    (extension.children.find((each) => each.tag === tag)?.children ?? []).flatMap(({ children }) => {
      if (children.length > 1) throw new Error('a name constraint has a minimum or a maximum');
      return children.flatMap(parseGeneralName);
    });
  return { permitted: subtrees(0xa0), excluded: subtrees(0xa1) };
}

/** Describes the constraint that the name violates, such as "excluded: DNS:example.org". */
export function violatedConstraint(name: GeneralName, constraints: NameConstraints): string | undefined {
  const { kind, value } = name;
  const ofKind = (all: readonly GeneralName[]) =>
    all.flatMap((each) => (each.kind === kind ? each.value : []));
  // OpenSSL accepts a wildcard that covers an excluded host, but other clients do not.
  const excluded = ofKind(constraints.excluded).find(
    (base) => isWithin(name, base) || base.toLowerCase().replace(/^[^.]+/, '*') === value,
  );
  if (excluded !== undefined) return `excluded: ${kind}:${excluded}`;
  const permitted = ofKind(constraints.permitted);
  if (permitted.length === 0 || permitted.some((base) => isWithin(name, base))) return undefined;
  return `permitted: ${permitted.map((base) => `${kind}:${base}`).join(', ')}`;
}

function isWithin({ kind, value }: GeneralName, subtree: string): boolean {
  const [name = '', base = ''] = [value, subtree].map((each) => each.toLowerCase().replace(/\s+/g, ' '));
  if (base === '' || name === base) return true;
  switch (kind) {
    case 'DNS':
      return name.endsWith(base.startsWith('.') ? base : `.${base}`);
    case 'dirName':
      return name.startsWith(`${base}, `);
    case 'IP': {
      const [address, range] = [ipaddr.parse(name), ipaddr.parseCIDR(base)];
      return address.kind() === range[0].kind() && address.match(range);
    }
    case 'email':
    case 'URI': {
      const host = /(?:@|:\/\/)([^:/]*)/.exec(name)?.[1] ?? '';
      return base.startsWith('.') ? host.endsWith(base) : host === base;
    }
  }
}
