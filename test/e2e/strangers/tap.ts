// A proxy between nodes and discovery that uses discovery's certificate to record and delay reports. It simulates any
// way in which an impostor could obtain a node's signed reports.

import { expect } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { decode } from '../../support/e2e/raw-grpc.ts';
import { type Envelope, readCertFile, registryAt } from '../../support/e2e/raw-reports.ts';
import { type RecordedCall, RecordingServer } from './servers.ts';

const path = '/slipway.discovery.v1.NodeRegistryService/Report';

export class ReportTap {
  readonly #reports = new Map<string, Envelope[]>();
  /** Callbacks for a node's next report, awaited before the report is forwarded. */
  readonly #interceptors = new Map<string, (envelope: Envelope) => Promise<void>>();

  /** @param port the port to which the nodes report */
  static async start(stack: Stack, port: number): Promise<ReportTap> {
    const tap = new ReportTap();
    const registry = registryAt(stack, `127.0.0.1:${stack.ports.nodes}`);
    const certificate = {
      certificatePem: `${readCertFile(stack, 'discovery.pem')}${readCertFile(stack, 'ca.pem')}`,
      keyPem: String(readCertFile(stack, 'discovery-key.pem')),
    };
    await RecordingServer.start({ host: '127.0.0.1', port }, certificate, [path], async (call) => {
      await tap.#record(call);
      const { authorization = '' } = call.metadata;
      return registry.send(path, call.request, { authorization });
    });
    return tap;
  }

  /** Waits until the node has sent `count` reports, and returns the latest `count`. */
  async untilReports(identity: string, count: number): Promise<readonly Envelope[]> {
    const received = () => this.#reports.get(identity) ?? [];
    await expect.poll(() => received().length, { timeout: 30_000 }).toBeGreaterThanOrEqual(count);
    return received().slice(-count);
  }

  /** Calls `then` with the node's next report before forwarding it. */
  async beforeNext(identity: string, then: (envelope: Envelope) => Promise<void>): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#interceptors.set(identity, async (envelope) => {
        this.#interceptors.delete(identity);
        await then(envelope).then(resolve, reject);
      });
    });
  }

  async #record({ request }: RecordedCall): Promise<void> {
    const envelope = decode('slipway.discovery.v1.ReportRequest', request) as unknown as Envelope;
    const { identity } = decode('slipway.discovery.v1.NodeReport', envelope.report);
    const name = String(identity);
    await this.#interceptors.get(name)?.(envelope);
    this.#reports.set(name, [...(this.#reports.get(name) ?? []), envelope]);
  }
}
