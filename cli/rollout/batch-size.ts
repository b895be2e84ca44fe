// Parses `--batch`, which is a number of nodes or a percentage of the selection.

import { InvalidArgumentError } from 'commander';

export type BatchSize = { readonly nodes: number } | { readonly percent: number };

const maxNodes = 1_000;

export function parseBatchSize(text: string): BatchSize {
  const number = Number.parseFloat(text);
  if (/^\d+$/.test(text) && number >= 1 && number <= maxNodes) return { nodes: number };
  if (/^\d+(\.\d+)? ?%$/.test(text) && number > 0 && number <= 100) return { percent: number };
  throw new InvalidArgumentError(
    `Expected a whole number from 1 to ${maxNodes}, or a percentage above 0% and up to 100%.`,
  );
}

/** Rounds a percentage down, but to at least one node. */
export function nodesAtOnce(size: BatchSize, selected: number): number {
  if ('nodes' in size) return size.nodes;
  return Math.min(Math.max(Math.floor((selected * size.percent) / 100), 1), maxNodes);
}
