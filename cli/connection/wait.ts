// Waits for a provisioner that is still starting.

import { setTimeout as sleep } from 'node:timers/promises';
import { isServiceUnverified } from '../../client/certificate-failure.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { CommandError, exitCodes } from '../command-error.ts';
import type { Terminal } from '../terminal.ts';
import { withProvisioner } from './connect.ts';
import type { ConnectionOptions } from './options.ts';

const maxWaitMs = 120_000;
const retryMs = 500;

/** @throws CommandError of the last attempt after two minutes, or at once if waiting cannot help */
export async function waitForProvisioner(
  options: ConnectionOptions,
  terminal: Pick<Terminal, 'env' | 'err' | 'now'>,
): Promise<void> {
  const deadline = terminal.now().getTime() + maxWaitMs;
  for (let attempt = 1; ; attempt++) {
    try {
      await withProvisioner(options, terminal, ({ client, call }) => call(client.getStatus, {}));
      return;
    } catch (error) {
      if (!isUnreachable(error) || terminal.now().getTime() >= deadline) throw error;
      if (attempt === 1) terminal.err('Waiting for the provisioner to start.\n');
    }
    await sleep(retryMs);
  }
}

function isUnreachable(error: unknown): boolean {
  if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable) return false;
  return !(error.cause instanceof RpcError && isServiceUnverified(error.cause));
}
