// Sends reports to discovery on behalf of nodes that do not report themselves.

import { randomUUID } from 'node:crypto';
import { credentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import {
  NodeRegistryServiceClient,
  NodeReport,
  ReportType,
} from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';

export interface Announced {
  readonly identity: string;
  /** Defaults to a random ID. */
  readonly bootId?: string;
  /** host:port. */
  readonly address: string;
  readonly labels?: Record<string, string>;
}

/** Reports STARTUP for each node to the stack's discovery. */
export async function announce(stack: Stack, nodes: readonly Announced[]): Promise<void> {
  const registry = connectRegistry(stack);
  for (const { identity, bootId = randomUUID(), address, labels = {} } of nodes) {
    const report: Partial<NodeReport> = {
      type: ReportType.STARTUP,
      eventId: randomUUID(),
      identity,
      bootId,
      labels,
      sequence: 1n,
      time: new Date(),
      ...parseHostPort(address),
    };
    await sendReport(registry, NodeReport.encode(NodeReport.fromPartial(report)).finish());
  }
}

/** Returns a client for discovery's node listener. It is closed after the test. */
export function connectRegistry(stack: Stack): NodeRegistryServiceClient {
  const registry = new NodeRegistryServiceClient(
    `127.0.0.1:${stack.ports.nodes}`,
    credentials.createInsecure(),
  );
  onTestFinished(() => registry.close());
  return registry;
}

/**
 * Sends raw bytes as a report.
 *
 * @throws RpcError if the report is rejected
 */
export async function sendReport(registry: NodeRegistryServiceClient, report: Uint8Array): Promise<void> {
  const request = {
    report: Buffer.from(report),
    certificate: Buffer.alloc(0),
    signature: Buffer.alloc(0),
  };
  await callUnary(registry.report.bind(registry), request, { timeoutMs: 5_000 });
}
