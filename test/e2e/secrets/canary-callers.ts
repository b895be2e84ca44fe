// Makes calls that a stack rejects, and returns the full error text so that tests can search it for secrets.

import { createPrivateKey, randomUUID, X509Certificate } from 'node:crypto';
import { Metadata, type ServiceError } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import type { Node } from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import {
  NodeRegistryServiceClient,
  NodeReport,
  ReportType,
} from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { ConfigureRequest, NodeAgentServiceClient } from '../../../shared/gen/slipway/node/v1/node.ts';
import type { UnaryMethod } from '../../../shared/grpc/client/call.ts';
import { pinnedNodeCredentials } from '../../../shared/grpc/client/node-credentials.ts';
import { registryCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import { writeNodeMetadata } from '../../../shared/grpc/node-metadata.ts';
import { signReport } from '../../../shared/trust/report-envelope.ts';
import { makeCertificate } from '../../support/certificates.ts';

const timeoutMs = 10_000;

/** Sends a report with an invalid bearer token and returns the error text. */
export async function rejectedReport(stack: Stack, caPem: string, bearer: string): Promise<string> {
  const client = new NodeRegistryServiceClient(
    `127.0.0.1:${stack.ports.nodes}`,
    registryCredentials({ kind: 'CA', caPem }),
  );
  onTestFinished(() => client.close());
  const { certificatePem, keyPem } = await makeCertificate({ name: 'boot' });
  const fields = {
    type: ReportType.STARTUP,
    eventId: randomUUID(),
    bootId: randomUUID(),
    identity: 'rejected.example.net',
    sequence: 1n,
    time: new Date(),
    host: '127.0.0.1',
    port: 7430,
  };
  const report = Buffer.from(NodeReport.encode(NodeReport.fromPartial(fields)).finish());
  const request = {
    report,
    certificate: new X509Certificate(certificatePem).raw,
    signature: signReport(report, createPrivateKey(keyPem)),
  };
  const metadata = new Metadata();
  metadata.set('authorization', `Bearer ${bearer}`);
  return refusalOf(client.report.bind(client), request, metadata);
}

/** Calls Configure with an invalid proof and returns the error text. */
export function rejectedConfigure(node: Node, proof: string, value: string): Promise<string> {
  const { identity, address, bootId, certificateSha256 } = node;
  const client = new NodeAgentServiceClient(
    address,
    pinnedNodeCredentials(certificateSha256.toString('hex')),
  );
  onTestFinished(() => client.close());
  const caller = { site: 'demo', provisioner: randomUUID(), run: randomUUID(), fence: BigInt(Date.now()) };
  const metadata = writeNodeMetadata({ ...caller, proof, identity, boot: bootId });
  const request = ConfigureRequest.fromPartial({ configurationJson: JSON.stringify({ value }) });
  return refusalOf(client.configure.bind(client), request, metadata);
}

function refusalOf<Req, Res>(
  invoke: UnaryMethod<Req, Res>,
  request: Req,
  metadata: Metadata,
): Promise<string> {
  return new Promise((resolve, reject) => {
    invoke(request, metadata, { deadline: Date.now() + timeoutMs }, (error: ServiceError | null) => {
      if (error === null) reject(new Error('the call was not refused'));
      else resolve(`${error.message} ${error.details} ${textOf(error.metadata)}`);
    });
  });
}

/** Binary values are decoded as Latin-1, so that strings inside them can be searched. */
function textOf(metadata: Metadata): string {
  const values = Object.keys(metadata.getMap()).flatMap((key) => metadata.get(key));
  return values.map((value) => (typeof value === 'string' ? value : value.toString('latin1'))).join(' ');
}
