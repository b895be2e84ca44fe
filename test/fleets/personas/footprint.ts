// Reads a process's memory use, open files, sockets and children from /proc.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

export interface Footprint {
  readonly rssMiB: number;
  /** The anonymous and file-backed parts of the RSS. */
  readonly anonMiB: number;
  readonly fileMiB: number;
  /** Open file descriptors of all kinds. */
  readonly files: number;
  readonly sockets: number;
  /** The IDs of child processes. */
  readonly children: readonly number[];
}

/** Returns undefined if the process has exited. */
export function footprintOf(pid: number): Footprint | undefined {
  try {
    const links = readdirSync(`/proc/${pid}/fd`).map((name) => linkOf(`/proc/${pid}/fd/${name}`));
    const inodes = new Set(links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []));
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    return {
      rssMiB: mibOf(status, 'VmRSS'),
      anonMiB: mibOf(status, 'RssAnon'),
      fileMiB: mibOf(status, 'RssFile'),
      files: links.length,
      sockets: inodes.size,
      children: childrenOf(pid),
    };
  } catch {
    return undefined;
  }
}

/** @param status the content of /proc/PID/status */
function mibOf(status: string, field: string): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? Number.NaN) / 1024;
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    // The descriptor was closed after the folder was read.
    return '';
  }
}

function childrenOf(pid: number): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .filter((name) => parentOf(name) === pid)
    .map(Number);
}

function parentOf(pid: string): number {
  try {
    // The command name can contain any character, so match the last closing bracket.
    return Number(/^.*\) \S (\d+)/s.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1]);
  } catch {
    return Number.NaN;
  }
}
