// Measures the site against the limits that it can outgrow.

import { maxDiscoveryBindings } from '../../../../shared/model/binding-limit.ts';
import { maxRevocations } from '../../../../shared/trust/stored-revocations.ts';
import type { ProfileSize } from '../../content/profiles/sizes.ts';
import type { InstanceCapacity } from '../../cycle/node-client/tunnels.ts';

export interface SizeLimit extends ProfileSize {
  readonly subject: string;
  /** Replaces the default remedy. */
  readonly advice?: string;
}

export interface SizeSources {
  /** This member's name. Undefined without a cluster. */
  readonly member: string | undefined;
  /** The part of the site that this member owns, from 0 to 1. */
  readonly share: number;
  /** The setting `records.max_count`. */
  readonly maxCount: number;
  readonly records: number;
  readonly bindings: number;
  readonly profiles: readonly ProfileSize[];
  readonly discoveries: readonly Pick<InstanceCapacity, 'address' | 'nodes' | 'maxNodes'>[];
  readonly issuedTokens: Pick<ProfileSize, 'used' | 'limit'>;
  readonly revokedTokens: number;
  /** Undefined if tls.mode is insecure. */
  readonly operators?: Pick<ProfileSize, 'used' | 'limit'> | undefined;
}

export function sizeLimits(sources: SizeSources): SizeLimit[] {
  return [
    ...nameLimits(sources),
    ...sources.profiles.map((size) => ({ ...size, subject: size.name })),
    ...sources.discoveries.map(({ address, nodes, maxNodes }) => ({
      subject: `max_nodes of ${address}`,
      name: `nodes at discovery ${address} (max_nodes)`,
      used: nodes,
      limit: maxNodes,
      advice:
        'Raise `max_nodes` and restart discovery, or add an instance. At the limit, it refuses further nodes.',
    })),
    {
      ...sources.issuedTokens,
      subject: 'issued tokens',
      name: 'issued tokens',
      advice:
        'Issue tokens with a shorter validity or with more uses. At the limit, the provisioner issues none.',
    },
    {
      subject: 'revoked tokens',
      name: 'revoked tokens',
      used: sources.revokedTokens,
      limit: maxRevocations,
      advice:
        'List further tokens in the `revoked_tokens` file. At the limit, the provisioner stores no more.',
    },
    ...operatorLimits(sources),
  ];
}

function operatorLimits({ operators }: SizeSources): SizeLimit[] {
  if (operators === undefined) return [];
  const advice =
    'Issue fewer certificates, or give them a shorter validity. At the limit, `slipway operator revoke NAME` can miss those that expire first.';
  return [{ ...operators, subject: 'operator certificates', name: 'operator certificates', advice }];
}

/** Each member enforces its own share of `records.max_count`. */
function nameLimits({ member, share, maxCount, records, bindings }: SizeSources): SizeLimit[] {
  if (share === 0) return [];
  const owner = member === undefined ? '' : `member ${member}'s share of `;
  return [
    {
      subject: 'records.max_count',
      name: `nodes (${owner}records.max_count)`,
      used: Math.max(records, bindings),
      limit: Math.ceil(maxCount * share),
      advice:
        'Raise `records.max_count`, or run `slipway identity forget` for unused names. At the limit, no new machine can enrol, and the oldest records are deleted.',
    },
    {
      subject: 'bindings',
      name: `names (${owner}discovery's bindings)`,
      used: bindings,
      limit: Math.ceil(maxDiscoveryBindings * share),
      advice:
        'Run `slipway identity forget` for unused names, or put further nodes in a second site. At the limit, discovery evicts the oldest binding from its memory.',
    },
  ];
}
