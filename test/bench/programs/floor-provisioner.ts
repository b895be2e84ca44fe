// Usage: floor-provisioner.ts PLAN. Makes a run's calls through a tunnel to each node, with the same key imports and
// signature operations, but without storage, templates, retries or validation. Prints READY, and DONE when all nodes
// have reported PROVISIONED.

import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client, credentials, Metadata, type MethodDefinition } from '@grpc/grpc-js';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { Tunnels } from '../../../services/provisioner/cycle/node-client/tunnels.ts';
import { instanceChannelOptions } from '../../../services/provisioner/cycle/sightings/instance-channel.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { ReportType } from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import {
  NodeAgentServiceService as agent,
  ConfigureRequest,
} from '../../../shared/gen/slipway/node/v1/node.ts';
import { nodeChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { DirectConnection } from '../../../shared/grpc/client/direct/connection.ts';
import { pinnedNodeCredentials } from '../../../shared/grpc/client/node-credentials.ts';
import { writeNodeMetadata } from '../../../shared/grpc/node-metadata.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { type Identity, newRunId } from '../../../shared/model/identity.ts';
import { verifyChallenge } from '../../../shared/trust/challenge.ts';
import { verifyNodeKey } from '../../../shared/trust/node-key.ts';
import { proof } from '../../../shared/trust/proof.ts';
import { tunnelAuthority } from '../../../shared/tunnel/protocol.ts';
import { type FloorEvent, floorService, startFloor } from '../site/floor.ts';

const timeoutMs = 60_000;
const validForMs = 30 * 86_400_000;

const { directory, ports, nodes, ca, cert, key } = startFloor('provisioner');
const secret = readFileSync(join(directory, sitePaths.secret), 'utf8').trim();
const clientCertificate = { current: { certificatePem: String(cert), keyPem: String(key) } };
const tokenKey = generateKeyPairSync('ed25519').privateKey;
const authorityKey = createPrivateKey(key);
const sampleCertificate = new X509Certificate(cert).raw;
const sampleSignature = sign('sha256', sampleCertificate, authorityKey);
/** The start of a P-256 key in DER, which has 91 bytes. */
const keyStart = Buffer.from('3059301306072a8648ce3d0201', 'hex');

const instance = { discovery: `localhost:${ports.discovery}`, address: `127.0.0.1:${ports.discovery}` };
const tls = credentials.createSsl(ca, key, cert);
const discovery = new Client(instance.address, tls, instanceChannelOptions(instance.discovery));
const tunnels = new Tunnels({
  signal: new AbortController().signal,
  instances: () => [instance],
  credentials: tls,
  reconnectWaitMs: 10_000,
  clock: systemClock,
});
const workers = new Semaphore(64);
const provisioned = new Set<string>();

const { watch, bind } = floorService;
const events = discovery.makeServerStreamRequest(
  watch.path,
  watch.requestSerialize,
  watch.responseDeserialize,
  {},
);
events.on('data', (event: FloorEvent) => {
  if (event.type === ReportType.STARTUP) void workers.use(() => provision(event));
  if (event.type !== ReportType.PROVISIONED || provisioned.has(event.identity)) return;
  if (provisioned.add(event.identity).size === nodes) process.stdout.write('DONE\n');
});
await once(events, 'metadata');
process.stdout.write('READY\n');

async function provision({ identity, certificateSha256 }: FloorEvent): Promise<void> {
  const node = {
    identity: identity as Identity,
    address: '',
    certificateSha256,
    discoveryAddress: instance.address,
  };
  const connection = new DirectConnection(
    tunnelAuthority(identity),
    pinnedNodeCredentials(certificateSha256, { clientCertificate, handshakeMs: timeoutMs }),
    nodeChannelOptions,
    (signal) => tunnels.open(node, signal),
  );
  let metadata = new Metadata();
  const call = async <Req, Res>(method: MethodDefinition<Req, Res>, request: Req) => {
    const sent = { path: method.path, message: method.requestSerialize(request), metadata: metadata.clone() };
    return method.responseDeserialize(await connection.call(sent, { timeoutMs }));
  };

  const { bootId, challenge, nodeKey } = await call(agent.identify, {});
  if (nodeKey === undefined) throw new Error(`${identity} has no node key`);
  const fingerprint = verifyNodeKey(nodeKey, { identity, certificateSha256 });
  const runId = newRunId();
  metadata = writeNodeMetadata({
    proof: proof({ secret, identity, runId, challenge, certificateSha256 }),
    identity,
    boot: bootId,
    site: 'default',
    provisioner: 'floor-00000000',
    run: runId,
    fence: BigInt(Date.now()),
    enrolment: 'bound',
  });
  await call(agent.getJwt, {});
  discovery.makeUnaryRequest(
    bind.path,
    bind.requestSerialize,
    bind.responseDeserialize,
    { identity, fingerprint },
    () => {},
  );
  const nonce = randomBytes(32);
  const { publicKey, signature } = await call(agent.generateEd25519Key, { nonce });
  if (!verifyChallenge({ identity, runId, nonce }, publicKey, signature))
    throw new Error(`${identity} sent a bad signature`);
  await call(agent.getInventory, {});
  const { csrPem } = await call(agent.prepareCertificates, { tls: true, sshDirectory: '' });
  const file = (name: string, content: string | Buffer) => ({
    path: `/etc/nginx/${name}`,
    content: Buffer.from(content),
  });
  const configuration = ConfigureRequest.fromPartial({
    configurationJson: '{}',
    serverJwt: serverToken(identity, publicKey),
    files: { items: [file('site.conf', identity.padEnd(170)), file('cert.pem', cert), file('ca.pem', ca)] },
    tlsKey: file('key.pem', certify(csrPem)),
    credentialsValidFor: toDuration(validForMs),
  });
  await call(agent.configure, configuration);
  await call(agent.restart, { splay: toDuration(1_000) });
  connection.close();
  tunnels.release(node, timeoutMs);
}

function serverToken(identity: string, publicKey: Buffer): string {
  const claims = {
    identity,
    public_key: publicKey.toString('hex'),
    exp: Math.floor((Date.now() + validForMs) / 1000),
  };
  const signed = [{ alg: 'EdDSA' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signed}.${sign(null, Buffer.from(signed), tokenKey).toString('base64url')}`;
}

/** Has the cost of verifying a CSR and signing a certificate, without encoding either. Returns the CSR's key. */
function certify(csrPem: string): string {
  const csr = Buffer.from(csrPem.replaceAll(/-.*-/g, ''), 'base64');
  const spki = csr.subarray(csr.indexOf(keyStart)).subarray(0, 91);
  verify('sha256', csr, createPublicKey({ key: spki, format: 'der', type: 'spki' }), sampleSignature);
  sign('sha256', sampleCertificate, authorityKey);
  return `-----BEGIN PUBLIC KEY-----\n${spki.toString('base64').replace(/.{64}/, '$&\n')}\n-----END PUBLIC KEY-----\n`;
}
