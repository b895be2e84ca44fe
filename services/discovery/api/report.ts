// Decodes and validates node reports.

import { hash } from 'node:crypto';
import * as z from 'zod';
import {
  NodeReport,
  type ReportRequest,
  ReportType as WireType,
} from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import type { Installation, ServiceProblems } from '../../../shared/gen/slipway/node/v1/installation.ts';
import { fromWireInstallation, fromWireServiceProblems } from '../../../shared/grpc/installation.ts';
import {
  activationCauseSchema,
  maxActivationMessageBytes,
} from '../../../shared/model/activation-failure.ts';
import { type Identity, parseBootId, parseIdentity, parseRunId } from '../../../shared/model/identity.ts';
import { callHomePort, type Route } from '../../../shared/model/route.ts';
import { snakeCase } from '../../../shared/text.ts';
import { keyFingerprint, verifyNodeKey } from '../../../shared/trust/node-key.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import type { Report, ReportType } from '../model/announcement.ts';
import { defaultComponent, type Labels } from '../model/node.ts';

/** An invalid field. */
export interface Violation {
  /** The proto field name, in snake_case. */
  readonly field: string;
  readonly description: string;
}

export type ParsedReport =
  | { readonly ok: true; readonly report: Report }
  | { readonly ok: false; readonly violations: readonly Violation[] };

/** Returns the boot certificate and the node key of a name's lease holder, whose proof has been verified. */
export type HolderOf = (identity: Identity) => Pick<Report, 'certificateSha256' | 'nodeKey'> | undefined;

/** The content of a node's report. @limit discovery `INVALID_ARGUMENT`. */
const maxContentBytes = 16_384;
/** The certificate in a node's report. @limit discovery `INVALID_ARGUMENT`. */
const maxCertificateBytes = 8192;
/** The signature of a node's report. @limit discovery `INVALID_ARGUMENT`. */
const maxSignatureBytes = 1024;
const maxEnvelopeBytes = {
  report: maxContentBytes,
  certificate: maxCertificateBytes,
  signature: maxSignatureBytes,
} as const;

/** The labels in a node's report. @limit discovery `INVALID_ARGUMENT`. */
const maxLabels = 16;
const maxTrustedCas = 8;
const digestBytes = 32;
const maxSequence = 2n ** 64n - 1n;

/** Shared by all nodes without labels, to save memory. */
const noLabels: Labels = {};

/**
 * Decodes a report and validates all of its fields, including the proof of its node key.
 *
 * @param bytes the report exactly as it was signed
 * @param certificateSha256 hex hash of the signer's certificate; empty if the report is unsigned
 * @param holderOf saves verifying the same key's proof for the same name and certificate in every report
 */
export function parseReport(
  bytes: Uint8Array,
  certificateSha256: string,
  route: Route = 'direct',
  holderOf: HolderOf = () => undefined,
): ParsedReport {
  let message: NodeReport;
  try {
    message = NodeReport.decode(bytes);
  } catch {
    return refused('report', 'is not a serialised slipway.discovery.v1.NodeReport');
  }
  const parsed = (route === 'direct' ? reportSchema : callHomeSchema).safeParse(message);
  if (!parsed.success) return { ok: false, violations: parsed.error.issues.map(violationOf) };
  const digest = hash('sha256', bytes, 'base64');
  try {
    const boot = { identity: parsed.data.identity, certificateSha256 };
    const holder = holderOf(boot.identity);
    const proven = holder?.certificateSha256 === certificateSha256 ? holder.nodeKey : undefined;
    const proof = message.nodeKey;
    const nodeKey =
      proof && (keyFingerprint(proof.publicKey) === proven ? proven : verifyNodeKey(proof, boot));
    const checkIn = nodeKey && parsed.data.type === 'PROVISIONED' ? parsed.data.checkIn : undefined;
    return { ok: true, report: { digest, ...parsed.data, certificateSha256, nodeKey, checkIn } };
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    return refused('node_key', error.message);
  }
}

/** Returns the identity in a report that may be forged or invalid, or an empty string if it has none. */
export function claimedIdentity(bytes: Uint8Array): string {
  try {
    return parseIdentity(NodeReport.decode(bytes).identity) ?? '';
  } catch {
    return '';
  }
}

/** Checks the size of each envelope part. Call it before verifying or decoding anything. */
export function oversizedParts(request: ReportRequest): Violation[] {
  const violations: Violation[] = [];
  if (request.report.length === 0) violations.push({ field: 'report', description: 'is empty' });
  for (const [field, limit] of Object.entries(maxEnvelopeBytes)) {
    const { length } = request[field as keyof typeof maxEnvelopeBytes];
    if (length > limit) {
      violations.push({ field, description: `has ${length} bytes; the limit is ${limit}` });
    }
  }
  return violations;
}

function refused(field: string, description: string): ParsedReport {
  return { ok: false, violations: [{ field, description }] };
}

const wireTypes: ReadonlyMap<number, ReportType> = new Map([
  [WireType.STARTUP, 'STARTUP'],
  [WireType.ALIVE, 'ALIVE'],
  [WireType.PROVISIONED, 'PROVISIONED'],
  [WireType.UPGRADED, 'UPGRADED'],
  [WireType.SHUTDOWN, 'SHUTDOWN'],
]);

/** Builds a schema that fails validation if `parse` returns undefined. */
function parsedBy<In, Out>(input: z.ZodType<In>, expected: string, parse: (value: In) => Out | undefined) {
  return input.transform((value, context) => {
    const parsed = parse(value);
    if (parsed !== undefined) return parsed;
    context.addIssue({ code: 'custom', message: `expected ${expected}` });
    return z.NEVER;
  });
}

function printable(maxLength: number) {
  const expected = `expected at most ${maxLength} characters, none of them a control character`;
  return z
    .string()
    .max(maxLength, expected)
    .regex(/^\P{Cc}*$/u, expected);
}

const uuid = parsedBy(z.string(), 'a UUID', parseBootId);

const labelsSchema = z
  .record(z.string().min(1).pipe(printable(63)), printable(255))
  .refine((labels) => Object.keys(labels).length <= maxLabels, `expected at most ${maxLabels} labels`)
  .transform((labels) => (Object.keys(labels).length === 0 ? noLabels : labels));

const activationFailureSchema = z.object({
  runId: parsedBy(z.string(), 'a UUID', parseRunId),
  message: z.string().refine((message) => Buffer.byteLength(message) <= maxActivationMessageBytes, {
    error: `expected at most ${maxActivationMessageBytes} bytes`,
  }),
  rollbackFailed: z.boolean().optional(),
  cause: activationCauseSchema,
  secretsMasked: z.boolean().optional(),
});

const optionalRunId = parsedBy(z.string(), 'a UUID or an empty string', (text) =>
  text === '' ? noRun : parseRunId(text),
).transform((runId) => (runId === noRun ? undefined : runId));

const checkInSchema = z.object({
  updateRunId: optionalRunId,
  renewalDue: z.boolean(),
  routine: z.boolean(),
  trustedCas: z
    .array(z.string().regex(/^[0-9a-f]{64}$/, 'expected a SHA-256 hash in lower-case hex'))
    .max(maxTrustedCas, `expected at most ${maxTrustedCas} CAs`),
  caStatement: z.number(),
  installationDigest: printable(64).optional(),
  installation: z.custom<Installation>().transform(fromWireInstallation).optional(),
  factsDigest: printable(64).optional(),
  outsideValidity: z.boolean().optional(),
  download: z.object({ receivedBytes: z.number(), totalBytes: z.number() }).optional(),
  agentUnproven: z.boolean().optional(),
});

const reportSchema = z.object({
  type: parsedBy(z.number(), 'a REPORT_TYPE other than UNSPECIFIED', (type) => wireTypes.get(type)),
  eventId: uuid,
  identity: parsedBy(
    z.string(),
    'an identity: 1 to 253 characters of [a-z0-9._-], starting with a letter or digit, without a trailing dot',
    parseIdentity,
  ),
  bootId: uuid,
  component: printable(128).transform((component) =>
    component === '' || component === defaultComponent ? defaultComponent : component,
  ),
  version: printable(128),
  time: z.date('expected a time between the years 1 and 9999').optional(),
  sequence: z.bigint().min(1n, 'expected a sequence of at least 1').max(maxSequence, 'expected 64 bits'),
  port: z.number().min(1, 'expected a port from 1 to 65535').max(65_535, 'expected a port from 1 to 65535'),
  host: z.string().regex(/^[\w.:-]{0,253}$/, 'expected a host name or an IP address'),
  labels: labelsSchema,
  runId: optionalRunId,
  configurationDigest: z
    .instanceof(Uint8Array)
    .refine((digest) => digest.length === 0 || digest.length === digestBytes, {
      error: `expected ${digestBytes} bytes, or none`,
    })
    .transform((digest) => Buffer.from(digest).toString('hex')),
  activationFailure: activationFailureSchema.optional(),
  enrolled: z.boolean().optional(),
  probe: z.boolean().optional(),
  checkIn: checkInSchema.optional(),
  serviceProblems: z.custom<ServiceProblems>().transform(fromWireServiceProblems).optional(),
});

/** The port is signed, so a report that was made for one route cannot be replayed on the other. */
const callHomeSchema = reportSchema.extend({
  port: z.literal(callHomePort, 'expected 0 from a node that calls home'),
});

/** Stands for an empty run ID, which is valid. `parsedBy` would treat undefined as a failure. */
const noRun = Symbol('noRun');

/** Truncates and sanitises a label key, which is untrusted and appears in logs. */
function sanitiseKey(key: string): string {
  return key.slice(0, 64).replaceAll(/\p{C}/gu, '?');
}

function violationOf(issue: z.core.$ZodIssue): Violation {
  const [field = 'report', ...inner] = issue.path.map(String);
  // Label keys are the node's own text; all other path elements are field names.
  return {
    field: [snakeCase(field), ...inner.map(field === 'labels' ? sanitiseKey : snakeCase)].join('.'),
    description: issue.message,
  };
}
