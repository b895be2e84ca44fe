// Packs run and host records into JSON strings, which take a fraction of the memory of the objects.

import type { ReleasedHost, RunRecord } from './host-history.js';

/** An opaque encoding of a list of runs. Empty for no runs. */
export type PackedRuns = string & { readonly __brand: 'PackedRuns' };

/** An opaque encoding of a released host. */
export type PackedHost = string & { readonly __brand: 'PackedHost' };

export const noRuns: PackedRuns = '' as PackedRuns;

/** Uses a tuple, because field names would take more space than the values. */
function rowOf(run: RunRecord) {
  return [
    run.runId,
    String(run.fence),
    run.bootId,
    run.startedAt,
    run.durationMs,
    run.outcome,
    run.reason,
    run.message,
    run.lastStep,
    run.unsettled ? 1 : 0,
    run.confirmation,
    run.confirmationAt,
    ...(run.activationMessage === undefined ? [] : [run.activationMessage]),
  ] as const;
}

type Row = ReturnType<typeof rowOf>;

export function packRuns(runs: readonly RunRecord[]): PackedRuns {
  return (runs.length === 0 ? '' : packed(runs.map(rowOf))) as PackedRuns;
}

export function unpackRuns(packed: PackedRuns): RunRecord[] {
  if (packed === '') return [];
  return (JSON.parse(packed) as Row[]).map(
    ([
      runId,
      fence,
      bootId,
      startedAt,
      durationMs,
      outcome,
      reason,
      message,
      lastStep,
      unsettled,
      ...rest
    ]) => ({
      runId,
      fence: BigInt(fence),
      bootId,
      startedAt,
      // JSON encodes undefined array elements as null.
      durationMs: durationMs ?? undefined,
      outcome: outcome ?? undefined,
      reason,
      message,
      lastStep: lastStep ?? undefined,
      unsettled: unsettled === 1,
      confirmation: rest[0] ?? undefined,
      confirmationAt: rest[1] ?? undefined,
      ...(rest[2] !== undefined && { activationMessage: rest[2] }),
    }),
  );
}

function hostRowOf(host: ReleasedHost) {
  return [
    host.cause,
    host.at,
    host.address,
    host.bootId,
    host.version,
    host.certificateSha256,
    host.discovery,
    host.admittedAt && Math.round(host.admittedAt),
    host.lastSightedAt && Math.round(host.lastSightedAt),
  ] as const;
}

type HostRow = ReturnType<typeof hostRowOf>;

export function packHost(host: ReleasedHost): PackedHost {
  return packed(hostRowOf(host)) as PackedHost;
}

export function unpackHost(text: PackedHost): ReleasedHost {
  const [cause, at, address, bootId, version, certificateSha256, discovery, admittedAt, lastSightedAt] =
    JSON.parse(text) as HostRow;
  return {
    cause: cause ?? undefined,
    at: at ?? undefined,
    address,
    bootId: bootId ?? undefined,
    version,
    certificateSha256,
    discovery,
    admittedAt: admittedAt ?? undefined,
    lastSightedAt: lastSightedAt ?? undefined,
  };
}

/** JSON.stringify returns a rope, which takes about 50% more memory than a flat string. */
function packed(value: unknown): string {
  return flat(JSON.stringify(value));
}

/** Returns a flat copy. V8 keeps the source strings of a concatenation or slice alive, but not those of a copy. */
export function flat<T extends string>(text: T): T {
  return Buffer.from(text).toString() as T;
}
