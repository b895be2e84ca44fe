// @ts-check
// Keeps an inventory equal to Slipway's fleet: it loads a snapshot, applies the events after it, and starts again at a gap.

import { setTimeout as sleep } from 'node:timers/promises';
import { SlipwayError } from 'slipway';

/** @import { Client, NodeRecord, NodeSummary, Position } from 'slipway' */
/** @import { Entry, Inventory } from './inventory.mjs' */

/** A snapshot fails with these while the provisioner is down or busy, or while a cluster is being upgraded. */
const transientCodes = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION'];
const retryMs = 1_000;

/**
 * Runs until it fails with an error that a retry cannot fix, such as a revoked certificate.
 *
 * @param {Client} client
 * @param {Inventory} inventory
 * @param {(message: string) => void} log
 * @returns {Promise<never>}
 */
export async function mirror(client, inventory, log) {
  let position = inventory.position;
  for (;;) {
    position ??= await loadSnapshot(client, inventory, log);
    log(`following the events after ${position.logId}:${position.sequence}`);
    const cause = await followUntilGap(client, inventory, position);
    log(`events are missing: ${cause}`);
    position = undefined;
  }
}

/**
 * Replaces the whole inventory, which also removes the nodes that were deleted in the meantime.
 *
 * @param {Client} client
 * @param {Inventory} inventory
 * @param {(message: string) => void} log
 * @returns {Promise<Position>}
 */
async function loadSnapshot(client, inventory, log) {
  let lastFailure = '';
  for (;;) {
    try {
      const { position, nodes } = await client.snapshot();
      const entries = [];
      for await (const record of nodes) entries.push(toEntry(record.identity, record));
      inventory.replace(entries, position);
      log(`loaded a snapshot of ${entries.length} nodes`);
      return position;
    } catch (error) {
      if (!(error instanceof SlipwayError) || !transientCodes.includes(error.code)) throw error;
      if (error.message !== lastFailure) log(`${error.message}; trying again`);
      lastFailure = error.message;
      await sleep(retryMs);
    }
  }
}

/**
 * Each event has the whole entry, so it does no harm to apply one twice. The client reconnects by itself.
 *
 * @param {Client} client
 * @param {Inventory} inventory
 * @param {Position} position
 * @returns {Promise<string>} the cause of the gap
 */
async function followUntilGap(client, inventory, position) {
  try {
    for await (const event of client.events({ position })) {
      if (event.type === 'GAP') return event.reason;
      if (event.node?.deleted) inventory.delete(event.identity);
      else if (event.node) inventory.set(toEntry(event.identity, event.node));
      inventory.advance(event.position);
    }
  } catch (error) {
    if (error instanceof SlipwayError && error.code === 'OUT_OF_RANGE') return error.message;
    throw error;
  }
  throw new Error('the client was closed');
}

/**
 * @param {string} identity
 * @param {NodeRecord | NodeSummary} node
 * @returns {Entry}
 */
function toEntry(identity, { state, reason, profile = '', address, version, labels, certificates }) {
  return { identity, state, reason, profile, address, version, labels, certificates };
}
