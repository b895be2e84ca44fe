// Validates the request fields of NodeDiscoveryService. Sizes are limited because a watch keeps its filter in
// memory until it ends, and one message could hold a million entries.

import type {
  NodeFilter as WireFilter,
  Position as WirePosition,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { invalidField } from '../../../shared/grpc/errors.ts';
import type { Position } from '../watch/event-log.ts';
import type { NodeFilter } from '../watch/filter.ts';
import { domainFilter, domainPosition } from './convert.ts';

/**
 * The components, and separately the labels, in a filter for discovery's nodes.
 * @limit discovery `INVALID_ARGUMENT`.
 */
const maxEntries = 100;

// No valid component, label or epoch is longer.
/** The characters of a component or a label in a filter for discovery's nodes. @limit discovery `INVALID_ARGUMENT`. */
const maxTextLength = 255;

/** @throws RpcError INVALID_ARGUMENT */
export function filterArgument(filter: WireFilter | undefined): NodeFilter {
  checkEntries('filter.components', filter?.components ?? []);
  const labels = filter?.labels ?? {};
  checkEntries('filter.labels', Object.keys(labels));
  checkEntries('filter.labels', Object.values(labels));
  return domainFilter(filter);
}

/** @throws RpcError INVALID_ARGUMENT */
export function positionArgument(position: WirePosition | undefined): Position | undefined {
  if ((position?.epoch.length ?? 0) > maxTextLength)
    throw invalidField('resume.epoch', `expected at most ${maxTextLength} characters`);
  return domainPosition(position);
}

function checkEntries(field: string, texts: readonly string[]): void {
  if (texts.length > maxEntries) throw invalidField(field, `expected at most ${maxEntries} entries`);
  if (texts.some((text) => text.length > maxTextLength)) {
    throw invalidField(field, `expected at most ${maxTextLength} characters in each`);
  }
}
