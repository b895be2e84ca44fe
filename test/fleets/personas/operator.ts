// Pauses and resumes a stack's provisioner with an operator certificate.

import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { ProvisionerServiceClient } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { TlsFiles } from '../../../shared/tls/tls-files.ts';
import { RotatingTrust } from '../../support/e2e/rotating-trust.ts';

/** Generous, to allow for a busy machine. */
const timeoutMs = 30_000;

export class Operator {
  readonly #stack: Stack;
  readonly #files: TlsFiles;

  private constructor(stack: Stack, files: TlsFiles) {
    this.#stack = stack;
    this.#files = files;
  }

  /** @param stack must have TLS enabled */
  static async of(stack: Stack): Promise<Operator> {
    const paths = new RotatingTrust(stack).tlsPaths('operator');
    const files = await TlsFiles.open(paths, { clock: systemClock, log: silentLogger() });
    onTestFinished(() => files.close());
    return new Operator(stack, files);
  }

  /** @throws RpcError */
  async pause(): Promise<void> {
    await this.#call((client) =>
      callUnary(client.pause.bind(client), { message: 'personas test' }, { timeoutMs }),
    );
  }

  /** @throws RpcError */
  async resume(): Promise<void> {
    await this.#call((client) =>
      callUnary(client.resume.bind(client), { message: 'personas test' }, { timeoutMs }),
    );
  }

  /** Uses a new connection for each call, because the provisioner may have been killed since the last one. */
  async #call<T>(act: (client: ProvisionerServiceClient) => Promise<T>): Promise<T> {
    const client = new ProvisionerServiceClient(
      `127.0.0.1:${this.#stack.ports.provisioner}`,
      serviceCredentials(this.#files, 'provisioner'),
      serviceChannelOptions,
    );
    try {
      return await act(client);
    } finally {
      client.close();
    }
  }
}
