// Parses `--batch`, which is a number of nodes or a percentage of the selection.

import { InvalidArgumentError } from 'commander';
import { type BatchSize, maxBatchSize } from '../../shared/model/rollout-limits.ts';

export function parseBatchSize(text: string): BatchSize {
  const number = Number.parseFloat(text);
  if (/^\d+$/.test(text) && number >= 1 && number <= maxBatchSize) return { nodes: number };
  if (/^\d+(\.\d+)? ?%$/.test(text) && number > 0 && number <= 100) return { percent: number };
  throw new InvalidArgumentError(
    `Expected a whole number from 1 to ${maxBatchSize}, or a percentage above 0% and up to 100%.`,
  );
}
