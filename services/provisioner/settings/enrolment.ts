// The settings `node_keys` and `empty_store`, whose defaults follow the settings that they need.

import * as z from 'zod';
import { enumOf } from '../../../shared/config/fields.ts';
import { type NodeKeysMode, nodeKeysModes } from '../model/binding.ts';

export const enrolmentFields = {
  // YAML 1.1 tools write `off` as false.
  node_keys: z
    .preprocess((value) => (value === false ? 'off' : value), enumOf(nodeKeysModes))
    .optional()
    .meta({
      description:
        "Whether each name is bound to its machine's key. `optional` also serves nodes without a key, whose " +
        'names any token holder can take. Needs TLS and `features.jwt`.',
      defaultText: '`required`, or `off` if TLS or `features.jwt` is off',
    }),
  empty_store: enumOf(['open', 'closed'])
    .optional()
    .meta({
      description:
        'With `closed`, an empty store enrols no machine until it is ' +
        '[opened](../guides/control-who-joins.md#open-enrolment), because it may replace a lost one. Needs `node_keys`.',
      defaultText: '`closed`, or `open` if `node_keys` is `off`',
    }),
};

export interface EnrolmentSettings {
  readonly node_keys: NodeKeysMode;
  readonly empty_store: 'open' | 'closed';
}

/** The settings as the operator has written them. */
export interface WrittenEnrolment {
  readonly node_keys?: EnrolmentSettings['node_keys'] | undefined;
  readonly empty_store?: EnrolmentSettings['empty_store'] | undefined;
  readonly features: { readonly jwt: boolean; readonly ed25519: boolean };
  readonly tls: { readonly mode: string };
}

/** Returns the settings with their defaults. A default is off if the operator has turned off its prerequisite. */
export function enrolmentOf(written: WrittenEnrolment): EnrolmentSettings {
  const canBind = written.tls.mode !== 'insecure' && needsTokens(written.features);
  const mode = written.node_keys ?? (canBind ? 'required' : 'off');
  return { node_keys: mode, empty_store: written.empty_store ?? (mode === 'off' ? 'open' : 'closed') };
}

/** Returns true if nodes must present a provisioning token. */
export function needsTokens({ jwt, ed25519 }: WrittenEnrolment['features']): boolean {
  return jwt || ed25519;
}
