// Runs a single mock node in its own process, with the stack's provisioning token.

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { nodeKeyFlags } from '../../../cli/demo/launch/configuration.ts';
import { launch, type ServiceProcess } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';

export interface LoneNode {
  readonly identity: string;
  /** The address to listen on. Defaults to 127.0.0.1. */
  readonly host?: string;
  readonly port: number;
  /** The host:port to send reports to. Without it, the node does not report. */
  readonly discovery?: string;
  readonly flags?: readonly string[];
}

/** Starts a node with TLS, with its folder in the swarm's directory. It is killed after the test. */
export async function launchNode(stack: Stack, node: LoneNode): Promise<ServiceProcess> {
  const launched = await launch({
    service: 'mock-node',
    args: [
      ...['--identity', node.identity],
      ...['--listen', `${node.host ?? '127.0.0.1'}:${node.port}`],
      ...(node.discovery === undefined ? [] : ['--discovery', node.discovery]),
      ...['--jwt-file', stack.trust?.provisioningToken ?? ''],
      ...nodeKeyFlags(stack.options),
      ...['--dir', stack.nodesDirectory],
      ...(node.flags ?? []),
    ],
    logFile: logOfNode(stack, node.identity),
  });
  onTestFinished(async () => void (await launched.end('SIGKILL')));
  return launched;
}

/** Returns the path of the node's log file. */
export function logOfNode(stack: Stack, identity: string): string {
  return join(stack.directory, `${identity}.log`);
}
