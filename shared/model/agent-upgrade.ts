// Defines a managed node's reports about the upgrade of its agent.

/** Records keep it whole, so property names are a stored format. */
export interface DownloadProgress {
  readonly receivedBytes: number;
  /** 0 if it is unknown. */
  readonly totalBytes: number;
}

/** How often a node checks in during a download. */
export const downloadReportMs = 30_000;

/** A new agent is proven once it has run for this long. */
export const provingMs = 60_000;

/** The launcher goes back to the previous agent after this many failed starts in a row. */
export const maxFailedStarts = 5;

/** Returns true if `a` is a later version than `b`. A pre-release precedes its release. */
export function isNewer(a: string, b: string): boolean {
  const [[release = '', pre], [otherRelease = '', otherPre]] = [a.split(/-(.*)/), b.split(/-(.*)/)];
  const compare = (one: string, other: string) => one.localeCompare(other, 'en', { numeric: true });
  const byRelease = compare(release, otherRelease);
  if (byRelease !== 0) return byRelease > 0;
  return otherPre !== undefined && (pre === undefined || compare(pre, otherPre) > 0);
}

/** Returns text such as `12.5 of 38.0 MiB`. */
export function describeProgress({ receivedBytes, totalBytes }: DownloadProgress): string {
  if (totalBytes === 0) return `${mebibytes(receivedBytes)} MiB`;
  return `${mebibytes(receivedBytes)} of ${mebibytes(totalBytes)} MiB`;
}

/** Formats a size as a number of MiB, without the unit. */
export function mebibytes(bytes: number): string {
  return (bytes / 2 ** 20).toFixed(1);
}

/** Returns the activation failure of a node that has a configuration's files, but runs its previous agent. */
export function fallbackMessage(abandoned: string, problem: string, running: string): string {
  return `agent ${abandoned} ${problem}, so agent ${running} runs again`;
}

/** Recognises the link that a node lists among its modified paths while it does not run its agent release. */
export function isAgentLink(path: string): boolean {
  return path.endsWith('/lib/slipway-agent/versions/current');
}
