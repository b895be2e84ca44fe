// Compresses a helper's input for a delivery, and reads it back.

import { deflateRawSync, inflateRawSync } from 'node:zlib';
import * as z from 'zod';
import { architectures } from '../../../../shared/agent/state/managed-settings.ts';
import { fileRulesSchema } from '../../../../shared/model/file-rules.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { missingFactsIn, withEarlierFacts } from '../../../../shared/model/missing-facts.ts';
import type { Delivery } from '../../model/delivery.ts';
import type { HelperInput } from '../../model/helper.ts';
import type { NodeRecord } from '../../model/node-record.ts';

// Bounds the time for which compression blocks the event loop.
/** A node's stored input, before compression. @limit rollouts It is not stored, and plans list the node as unknown. */
const maxJsonBytes = 512 * 1_024;
/** A node's stored input, after compression. @limit rollouts It is not stored, and plans list the node as unknown. */
const maxCompressedBytes = 18 * 1_024;

const text = z.string();
const texts = z.array(text);
const bytes = text.transform((hex) => Buffer.from(hex, 'hex'));

const schema = z.object({
  csr: z
    .object({ csrPem: text, publicKeyPem: text, sslDir: text, dnsNames: texts.exactOptional() })
    .optional(),
  key: z.object({ publicKey: bytes, signature: bytes, directory: text }).optional(),
  inventory: z.object({
    version: text,
    upgradable: z.boolean(),
    agents: texts,
    classes: texts,
    collectives: texts,
    mainCollective: text,
    dataPlugins: texts,
    machinesJson: text,
    factsJson: text,
    fileRules: fileRulesSchema,
  }),
  claimsJson: text.optional(),
  nodeKey: text.nullish(),
  tpm: z.object({ ekSha256: text, certified: z.boolean() }).nullish(),
  join: z.object({ rule: text, claimsJson: text }).optional(),
  nodeSupportsEcKeys: z.boolean().optional(),
  nodeIsManaged: z.boolean().default(false),
  nodeArchitecture: z.enum(architectures).nullable().catch(null),
});

/** Stored for every node, because a provisioner of 0.7.0 treats a missing flag as a feature that the node lacks. */
const requiredFeatures = {
  nodeSupportsNamedCertificates: true,
  nodeSupportsSecrets: true,
  nodeChecksReconnect: true,
  nodeKeepsIdentity: true,
};

/** Returns undefined if the input is too large. `previous` is left out, so that more runs have an identical input. */
export function packInput(input: HelperInput): string | undefined {
  return pack(input) ?? pack({ ...input, inventory: { ...input.inventory, fileRules: undefined } });
}

function pack({ identity: _, previous: __, key, nodeHasOldAgent, ...rest }: HelperInput): string | undefined {
  const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');
  const keyAsText = key && { ...key, publicKey: hex(key.publicKey), signature: hex(key.signature) };
  const inventory = {
    ...rest.inventory,
    installation: undefined,
    factsDigest: undefined,
    renewalDue: undefined,
  };
  const features = { ...requiredFeatures, nodeSupportsEcKeys: negate(nodeHasOldAgent) };
  const json = Buffer.from(JSON.stringify({ ...rest, ...features, inventory, key: keyAsText }));
  if (json.length > maxJsonBytes) return undefined;
  const compressed = deflateRawSync(json);
  return compressed.length > maxCompressedBytes ? undefined : compressed.toString('base64');
}

/** Returns the input as an update would send it, or undefined if the text is not a valid input. */
export function unpackInput(
  encoded: string,
  { identity, confirmed }: Pick<NodeRecord, 'identity' | 'confirmed'>,
): HelperInput | undefined {
  try {
    const json = inflateRawSync(Buffer.from(encoded, 'base64'), { maxOutputLength: maxJsonBytes });
    const previous = confirmed && { at: confirmed.at, runId: confirmed.runId, requested: true };
    const { nodeSupportsEcKeys, ...input } = schema.parse(JSON.parse(json.toString()));
    return { ...input, nodeHasOldAgent: negate(nodeSupportsEcKeys), identity, previous };
  } catch {
    return undefined;
  }
}

/** Fills in the facts that a new input misses from the stored one, so that a busy machine does not change its plans. */
export function keepingFacts(identity: Identity, delivery: Delivery, stored: readonly Delivery[]): Delivery {
  if (stored.length === 0 || stored.some(({ input }) => input === delivery.input)) return delivery;
  const input = unpackInput(delivery.input ?? '', { identity });
  if (input === undefined || missingFactsIn(input.inventory.factsJson).length === 0) return delivery;
  const earlier = unpackInput(stored.at(-1)?.input ?? '', { identity })?.inventory.factsJson;
  if (earlier === undefined) return delivery;
  const factsJson = withEarlierFacts(input.inventory.factsJson, earlier);
  return { ...delivery, input: packInput({ ...input, inventory: { ...input.inventory, factsJson } }) };
}

/** Returns true if a release before 0.7.0 stored the input, which then does not show whether the node's agent is too old. */
export function lacksAgentCheck({ input }: Delivery, identity: Identity): boolean {
  const unpacked = input === undefined ? undefined : unpackInput(input, { identity });
  return unpacked !== undefined && unpacked.nodeHasOldAgent === undefined;
}

function negate(flag: boolean | undefined): boolean | undefined {
  return flag === undefined ? undefined : !flag;
}
