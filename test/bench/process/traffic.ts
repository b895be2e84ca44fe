// Reads the kernel's counters of a TCP connection with `ss`. They include acknowledgements and TCP keepalives.

import { execFileSync } from 'node:child_process';

/** IPv4, and TCP with timestamps. */
const headerBytes = 52;

/** Totals in both directions. */
export interface Traffic {
  /** The client's address and port. */
  readonly from: string;
  readonly packets: number;
  /** Includes the headers. */
  readonly bytes: number;
}

/** @throws Error unless exactly one connection to this port of 127.0.0.1 is open */
export function trafficTo(port: number): Traffic {
  const filter = ['state', 'established', 'dst', `127.0.0.1:${port}`];
  const output = execFileSync('ss', ['-HOtni', ...filter], { encoding: 'utf8' });
  const lines = output.split('\n').filter((line) => line !== '');
  if (lines.length !== 1) throw new Error(`expected one connection to port ${port}, found ${lines.length}`);
  const counter = (name: string): number => Number(new RegExp(`\\s${name}:(\\d+)`).exec(output)?.[1]);
  const packets = counter('segs_out') + counter('segs_in');
  return {
    from: output.trim().split(/\s+/)[2] ?? '',
    packets,
    bytes: counter('bytes_sent') + counter('bytes_received') + packets * headerBytes,
  };
}
