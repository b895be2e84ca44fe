// The stored form of one node's deliveries. Identical inputs and digests are stored once.

import * as z from 'zod';
import type { RunId } from '../../../../shared/model/identity.ts';
import { credentialKinds, credentialStates } from '../../../../shared/model/installation.ts';
import type { Delivery } from '../../model/delivery.ts';
import { maxValueBytes } from '../../state/store/keyed-rows.ts';

const text = z.string();
const texts = z.array(text);
const flag = z.boolean().exactOptional();
const place = { directory: text, lifetimeMs: z.number(), names: texts.optional() };
const tls = z
  .object({
    ...place,
    owner: text,
    group: text,
    usage: z.enum(['server', 'client']).optional(),
    paths: z.object({ certificate: text, key: text, ca: text }).optional(),
    rsa: z.literal(true).optional(),
  })
  .transform(({ names, ...rest }) => ({ ...rest, names }));

const credentials = z.object({
  serverClaims: z
    .object({
      ou: text.exactOptional(),
      exp: z.number().exactOptional(),
      collectives: texts,
      pubSubjects: texts.exactOptional(),
      permissions: z
        .object({ submission: flag, streams: flag, governor: flag, serviceHost: flag })
        .exactOptional(),
    })
    .optional(),
  issueCertificate: z
    .object({
      tls: tls.exactOptional(),
      named: z.array(tls).exactOptional(),
      ssh: z.object(place).exactOptional(),
    })
    .optional(),
  helperSigns: z.boolean(),
  ssldir: text,
});

const runId = text.transform((id) => id as RunId);
const time = z.number().optional();
const issued = z.object({
  kind: z.enum(credentialKinds),
  name: text.optional(),
  state: z.enum(credentialStates),
  notBefore: time,
  issuedAt: time,
  expiresAt: time,
  authority: text.optional(),
  terms: text.optional(),
});

const certificate = z.object({
  kind: z.enum(credentialKinds),
  name: text,
  serial: text,
  names: texts,
  expiresAt: z.number(),
});

export const deliveryEntrySchema = z.object({
  /** Unix milliseconds. */
  storedAt: z.number().optional(),
  inputs: texts,
  // Pairs, because a file can be named __proto__.
  digests: z.array(z.array(z.tuple([text, text]))),
  /** Oldest first. `input` and `digests` are indexes into the lists above. */
  deliveries: z.array(
    z.object({
      runId,
      configurationId: runId.optional(),
      renewal: z.literal(true).optional(),
      refused: z.literal(true).optional(),
      hasSecrets: z.literal(true).optional(),
      isPublic: z.literal(true).optional(),
      profile: text,
      revision: text,
      credentialExpiresAt: z.number().optional(),
      credentials,
      issued: z.array(issued).optional(),
      certificates: z.array(certificate).optional(),
      input: z.number().optional(),
      factsDigest: text.optional(),
      digestKey: text,
      digests: z.number(),
    }),
  ),
});

export type DeliveryEntry = z.infer<typeof deliveryEntrySchema>;

/** Takes the place of an invalid entry, so that the node's next run replaces it. */
export const emptyEntry: DeliveryEntry = { inputs: [], digests: [], deliveries: [] };

/**
 * Keeps only the newest input if the entry would exceed the store's limit. If that is not enough, it leaves out the
 * details of the certificates, which no run needs.
 *
 * @param base the entry's other fields
 */
export function encodeEntry(deliveries: readonly Delivery[], base: Partial<DeliveryEntry>): DeliveryEntry {
  const whole = encode(deliveries, base);
  if (fits(whole)) return whole;
  const newest = deliveries.at(-1)?.input;
  const withOneInput = deliveries.map((each) =>
    each.input === newest ? each : { ...each, input: undefined },
  );
  const smaller = encode(withOneInput, base);
  if (fits(smaller)) return smaller;
  return encode(
    withOneInput.map((each) => ({ ...each, certificates: undefined })),
    base,
  );
}

function fits(entry: object): boolean {
  return Buffer.byteLength(JSON.stringify(entry)) <= maxValueBytes;
}

function encode(deliveries: readonly Delivery[], base: Partial<DeliveryEntry>): DeliveryEntry {
  const inputs = [...new Set(deliveries.flatMap(({ input }) => input ?? []))];
  const digestsJson = deliveries.map(({ digests }) => JSON.stringify(Object.entries(digests)));
  const distinct = [...new Set(digestsJson)];
  return {
    ...base,
    inputs,
    digests: distinct.map((json) => JSON.parse(json)),
    deliveries: deliveries.map((delivery, index) => ({
      ...delivery,
      input: delivery.input && inputs.indexOf(delivery.input),
      digests: distinct.indexOf(digestsJson[index] ?? ''),
    })),
  } as DeliveryEntry;
}

/** Returns the deliveries, oldest first. */
export function decodeEntry(entry: DeliveryEntry = emptyEntry): Delivery[] {
  return entry.deliveries.flatMap((delivery) => {
    const digests = entry.digests[delivery.digests];
    const input = entry.inputs[delivery.input ?? -1];
    return digests === undefined ? [] : { ...delivery, input, digests: Object.fromEntries(digests) };
  });
}
