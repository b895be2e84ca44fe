// Extracts the node details that a dry run needs from the helper's input. Missing or invalid fields get defaults
// instead of failing the dry run.

import * as z from 'zod';
import { tryParseJson } from '../../../../shared/json.ts';
import { parseJson } from '../../content/helper/json.ts';

/** A node as described by the helper's input. */
export interface DescribedNode {
  /** Not validated; empty if absent. */
  readonly identity: string;
  /** Hex ed25519 public key; undefined if absent. */
  readonly publicKey: string | undefined;
  /** The PEM public key of the node's CSR; absent if there is none. */
  readonly csrPublicKey?: string;
  /** The node's release; empty if the inventory has none. */
  readonly version: string;
  readonly upgradable: boolean;
  /** The token's `chpd` claim: the node is in provisioning mode unless its configuration disables it. */
  readonly provisioningByDefault: boolean;
}

/** The input is not a JSON object. The message gives the position or the expected type. */
export class InputError extends Error {
  override readonly name = 'InputError';
}

const text = z.string().catch('');
const flag = z.boolean().catch(false);
const release = z.object({ version: text, upgradable: flag });

/** Other keys, which can be large, are not validated. */
const shape = z.object({
  identity: text,
  ed25519_pubkey: z.object({ public_key: text }).catch({ public_key: '' }),
  csr: z.object({ public_key: text }).catch({ public_key: '' }),
  // A string that contains JSON, as Choria Provisioner helpers expect.
  inventory: z.string().transform(tryParseJson).pipe(release).catch({ version: '', upgradable: false }),
  jwt: z.object({ chpd: flag }).catch({ chpd: false }),
});

/** @throws InputError */
export function readInput(input: string): DescribedNode {
  const { identity, ed25519_pubkey: key, csr, inventory, jwt } = shape.parse(objectOf(input));
  return {
    identity,
    publicKey: key.public_key === '' ? undefined : key.public_key,
    ...(csr.public_key !== '' && { csrPublicKey: csr.public_key }),
    ...inventory,
    provisioningByDefault: jwt.chpd,
  };
}

function objectOf(input: string): object {
  const value = tryParseJson(input);
  if (value === undefined) throw new InputError(problemOf(input));
  if (value === null || typeof value !== 'object' || Array.isArray(value)) {
    throw new InputError(`expected an object, got ${nameOf(value)}`);
  }
  return value;
}

/** Parses the input again with the slower parser, which reports the error's position. */
function problemOf(input: string): string {
  try {
    parseJson(input);
    return 'not JSON';
  } catch (error) {
    return error instanceof Error ? error.message : 'not JSON';
  }
}

function nameOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'boolean' ? 'true or false' : `a ${typeof value}`;
}
