// Reads and writes the metadata sent with every node call except Identify.

import { Metadata } from '@grpc/grpc-js';

/** Identifies the caller, its run and the intended node. */
export interface NodeMetadata {
  /** Hex proof that the caller knows the provisioning secret (shared/trust/proof.ts). */
  readonly proof: string;
  /** The identity of the intended node. */
  readonly identity: string;
  /** The boot ID of the intended node. */
  readonly boot: string;
  readonly site: string;
  /** The caller's instance id. */
  readonly provisioner: string;
  readonly run: string;
  readonly fence: bigint;
  /** Set if the site uses the node's key. `bound` means that the node is enrolled. */
  readonly enrolment?: 'pending' | 'bound' | undefined;
  /** Set if the run changes a configured node in place. A renewal replaces only credentials, and an inspection nothing. */
  readonly update?: 'update' | 'renewal' | 'inspection' | undefined;
}

/** Unvalidated metadata. A missing or malformed string is empty, and such a fence is undefined. */
export type ReceivedNodeMetadata = Omit<NodeMetadata, 'fence'> & { readonly fence: bigint | undefined };

const maxValueLength = 512;

/** The largest fence that the protocol allows. */
export const maxFence = 2n ** 63n - 1n;

/**
 * Builds the metadata for a call.
 *
 * @throws Error if a value is not printable ASCII
 */
export function writeNodeMetadata(values: NodeMetadata): Metadata {
  const metadata = new Metadata();
  metadata.set('slipway-proof', values.proof);
  metadata.set('slipway-identity', values.identity);
  metadata.set('slipway-boot', values.boot);
  metadata.set('slipway-site', values.site);
  metadata.set('slipway-provisioner', values.provisioner);
  metadata.set('slipway-run', values.run);
  metadata.set('slipway-fence', values.fence.toString());
  if (values.enrolment !== undefined) metadata.set('slipway-enrolment', values.enrolment);
  if (values.update !== undefined) metadata.set('slipway-update', values.update);
  return metadata;
}

/** Reads a call's metadata. Never throws on malformed input. */
export function readNodeMetadata(metadata: Metadata): ReceivedNodeMetadata {
  const enrolment = readText(metadata, 'slipway-enrolment');
  const update = readText(metadata, 'slipway-update');
  return {
    proof: readText(metadata, 'slipway-proof'),
    identity: readText(metadata, 'slipway-identity'),
    boot: readText(metadata, 'slipway-boot'),
    site: readText(metadata, 'slipway-site'),
    provisioner: readText(metadata, 'slipway-provisioner'),
    run: readText(metadata, 'slipway-run'),
    fence: readFence(metadata),
    enrolment: enrolment === 'pending' || enrolment === 'bound' ? enrolment : undefined,
    update: update === 'update' || update === 'renewal' || update === 'inspection' ? update : undefined,
  };
}

/** Ignores a repeated key, because different readers could pick different values. */
function readText(metadata: Metadata, key: string): string {
  const values = metadata.get(key);
  const [value] = values;
  return values.length === 1 && typeof value === 'string' && value.length <= maxValueLength ? value : '';
}

function readFence(metadata: Metadata): bigint | undefined {
  const text = readText(metadata, 'slipway-fence');
  if (!/^\d{1,19}$/.test(text)) return undefined;
  const fence = BigInt(text);
  return fence <= maxFence ? fence : undefined;
}
