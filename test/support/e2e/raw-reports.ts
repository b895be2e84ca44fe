// Sends reports with any identity, signer and bearer token, and observes the result in discovery as an operator.

import { createPrivateKey, randomUUID, sign, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { expect } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { makeCertificate, type TestCertificate } from '../certificates.ts';
import { decode, encode, type Message, RawChannel } from './raw-grpc.ts';

export const reportTypes = ['STARTUP', 'ALIVE', 'PROVISIONED', 'UPGRADED', 'SHUTDOWN'] as const;

export type ReportType = (typeof reportTypes)[number];

/** A boot's certificate and key. */
export type Signer = Pick<TestCertificate, 'certificatePem' | 'keyPem' | 'sha256'>;

/** A report in its wire format. */
export interface Envelope {
  readonly report: Buffer;
  readonly certificate: Buffer;
  readonly signature: Buffer;
}

/** Creates a self-signed certificate, as each boot does. */
export function newSigner(): Promise<Signer> {
  return makeCertificate({ name: 'a boot' });
}

/** Reads a PEM file from the stack's certificate folder. */
export function readCertFile(stack: Stack, name: string): Buffer {
  return readFileSync(join(stack.trust?.certificates ?? '', name));
}

/** @returns the provisioning token of a stack's nodes */
export function fleetToken(stack: Stack): string {
  return readFileSync(stack.trust?.provisioningToken ?? '', 'utf8').trim();
}

/** Verifies the server as `localhost`, a name in discovery's certificate, regardless of the address dialled. */
const nameOverride = { 'grpc.ssl_target_name_override': 'localhost' };

/** @param address discovery's node listener, or a proxy in front of it */
export function registryAt(stack: Stack, address: string): RawChannel {
  return new RawChannel(address, credentials.createSsl(readCertFile(stack, 'ca.pem')), nameOverride);
}

/** The identity and credentials with which reports are sent. */
export interface Reporter {
  readonly registry: RawChannel;
  readonly identity: string;
  /** If omitted, discovery uses the report's source address. */
  readonly host?: string;
  readonly port: number;
  readonly bootId: string;
  readonly signer: Signer;
  /** The bearer token. If undefined, none is sent. */
  readonly token: string | undefined;
}

let sequence = 2n ** 63n;

/** Encodes a report with a sequence number higher than that of any real node. */
export function reportBytes(
  reporter: Omit<Reporter, 'registry' | 'signer' | 'token'>,
  type: ReportType,
): Buffer {
  const { identity, host = '', port, bootId } = reporter;
  return encode('slipway.discovery.v1.NodeReport', {
    event_id: randomUUID(),
    type: `REPORT_TYPE_${type}`,
    identity,
    version: '0.99.1',
    boot_id: bootId,
    sequence: String(++sequence),
    port,
    host,
    ...(type === 'PROVISIONED' && { run_id: randomUUID(), configuration_digest: Buffer.alloc(32, 7) }),
  });
}

export function signEnvelope(report: Buffer, { certificatePem, keyPem }: Signer): Envelope {
  const signed = Buffer.concat([Buffer.from('slipway/v1/report\n'), report]);
  const { raw } = new X509Certificate(certificatePem);
  return {
    report,
    certificate: Buffer.from(raw),
    signature: sign('sha256', signed, createPrivateKey(keyPem)),
  };
}

/** @throws RefusedCall */
export function submitReport(reporter: Reporter, type: ReportType): Promise<Message> {
  return deliver(reporter, signEnvelope(reportBytes(reporter, type), reporter.signer));
}

/** @throws RefusedCall */
export function deliver({ registry, token }: Pick<Reporter, 'registry' | 'token'>, envelope: Envelope) {
  const bearer = token === undefined ? undefined : { authorization: `Bearer ${token}` };
  return registry.call('discovery.v1.NodeRegistryService/Report', { ...envelope }, bearer);
}

/** A node as discovery lists it. */
export interface SeenNode {
  readonly identity: string;
  readonly address: string;
  readonly boot_id: string;
  readonly certificate_sha256: Buffer;
}

export interface SeenEvent {
  readonly type: string;
  readonly node: SeenNode;
  readonly newcomer: SeenNode | null;
}

/** Lists and watches nodes with the operator's certificate. */
export class DiscoveryObserver {
  readonly events: SeenEvent[] = [];
  readonly #channel: RawChannel;

  constructor(stack: Stack) {
    const pem = (name: string) => readCertFile(stack, name);
    const operator = credentials.createSsl(pem('ca.pem'), pem('operator-key.pem'), pem('operator.pem'));
    this.#channel = new RawChannel(`127.0.0.1:${stack.ports.consumers}`, operator, nameOverride);
    const stream = this.#channel.follow('/slipway.discovery.v1.NodeDiscoveryService/WatchNodes', Buffer.of());
    stream.on('data', (bytes: Buffer) => {
      const { event } = decode('slipway.discovery.v1.WatchNodesResponse', bytes) as { event?: SeenEvent };
      if (event) this.events.push(event);
    });
    stream.on('error', () => {});
  }

  /** @returns the live nodes, by identity */
  async nodes(): Promise<Map<string, SeenNode>> {
    const { nodes } = await this.#channel.call('discovery.v1.NodeDiscoveryService/ListNodes', {
      page_size: 1000,
    });
    return new Map((nodes as SeenNode[]).map((node) => [node.identity, node]));
  }

  /** Returns the distinct `incumbent newcomer` address pairs from the conflicts over an identity. */
  conflictsOver(identity: string): string[] {
    const conflicts = this.events.filter(
      ({ type, node }) => type === 'NODE_EVENT_TYPE_CONFLICT' && node.identity === identity,
    );
    return [...new Set(conflicts.map(({ node, newcomer }) => `${node.address} ${newcomer?.address}`))];
  }

  /** Waits for a conflict over the identity between these two addresses. */
  async untilConflict(identity: string, incumbent: string, newcomer: string): Promise<void> {
    await expect
      .poll(() => this.conflictsOver(identity), { timeout: 30_000, interval: 50 })
      .toContain(`${incumbent} ${newcomer}`);
  }
}
