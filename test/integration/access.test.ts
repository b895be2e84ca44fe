// Tests access control for every RPC against running services. An RPC that is missing from the table fails the test.

import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect as connectTls, createSecureContext, type SecureContextOptions } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { Client, credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  bindingAccess,
  callHomeAccess,
  caStatementAccess,
  discoveryAccess,
  registryAccess,
  tunnelAccess,
} from '../../services/discovery/api/access.ts';
import { agentAccess } from '../../services/mock-node/api/access.ts';
import { rpcs } from '../../services/provisioner/api/rpcs.ts';
import { NodeReport, ReportRequest } from '../../shared/gen/slipway/discovery/v1/registry.ts';
import { fromServiceError, type RpcError } from '../../shared/grpc/errors.ts';
import type { Access } from '../../shared/grpc/server/access.ts';
import { refusalAccess } from '../../shared/refusals/refusal-service.ts';
import { type Role, roles } from '../../shared/tls/roles.ts';
import { dayMs, makeAuthority, makeCertificate, type TestCertificate } from '../support/certificates.ts';
import { TlsFolder } from '../support/tls-folder.ts';
import { startDiscovery } from './discovery-support.ts';
import { NodeClient, newRun, startMockNode, temporaryFolder } from './mock-node-support.ts';
import { Site } from './provisioner-support.ts';
import { ofService, TestSite } from './tls-support.ts';

/** The allowed roles, a signed report (TOKEN), a proof of the secret (PROOF), or no requirement (OPEN). */
type Requirement = readonly Role[] | 'TOKEN' | 'PROOF' | 'OPEN';

const watchers = ['viewer', 'operator', 'provisioner'] as const;
const readers = ['viewer', 'operator'] as const;
const operators = ['operator'] as const;

const discovery = 'slipway.discovery.v1.NodeDiscoveryService';
const refusals = 'slipway.discovery.v1.RefusalService';
const registry = 'slipway.discovery.v1.NodeRegistryService';
const callHome = 'slipway.discovery.v1.CallHomeService';
const statements = 'slipway.discovery.v1.CaStatementService';
const tunnels = 'slipway.discovery.v1.NodeTunnelService';
const bindings = 'slipway.discovery.v1.BindingService';
const agent = 'slipway.node.v1.NodeAgentService';
const events = 'slipway.provisioner.v1.ProvisioningEventService';
const fleet = 'slipway.provisioner.v1.FleetService';
const identities = 'slipway.provisioner.v1.IdentityService';
const operatorService = 'slipway.provisioner.v1.OperatorService';
const inspection = 'slipway.provisioner.v1.InspectionService';
const peers = 'slipway.provisioner.v1.PeerService';
const revisions = 'slipway.provisioner.v1.RevisionService';
const changes = 'slipway.provisioner.v1.ChangeService';
const plans = 'slipway.provisioner.v1.PlanService';
const provisioner = 'slipway.provisioner.v1.ProvisionerService';
const rollouts = 'slipway.provisioner.v1.RolloutService';
const secrets = 'slipway.provisioner.v1.SecretService';
const tokens = 'slipway.provisioner.v1.TokenService';
const webhooks = 'slipway.provisioner.v1.WebhookService';

const table: Readonly<Record<string, Requirement>> = {
  [`${discovery}/WatchNodes`]: watchers,
  [`${discovery}/ListNodes`]: readers,
  [`${discovery}/Discover`]: ['operator', 'provisioner'],
  [`${discovery}/AcknowledgeCheckIns`]: ['provisioner'],
  [`${refusals}/ListRefusals`]: watchers,
  [`${registry}/Report`]: 'TOKEN',
  [`${callHome}/CallHome`]: 'TOKEN',
  [`${statements}/GetCaStatements`]: 'OPEN',
  [`${tunnels}/OpenTunnel`]: ['provisioner'],
  [`${tunnels}/ReleaseStream`]: ['provisioner'],
  [`${tunnels}/CallInNodes`]: ['provisioner'],
  [`${bindings}/SetBindings`]: ['provisioner'],
  [`${bindings}/AddRevokedKeys`]: ['provisioner'],
  [`${bindings}/AddRevokedTokens`]: ['provisioner'],
  [`${bindings}/GetSiteCas`]: ['provisioner'],
  [`${bindings}/SendHeartbeat`]: ['provisioner'],
  [`${agent}/Identify`]: 'OPEN',
  [`${agent}/GetJwt`]: 'PROOF',
  [`${agent}/GenerateEd25519Key`]: 'PROOF',
  [`${agent}/GetInventory`]: 'PROOF',
  [`${agent}/GenerateCsr`]: 'PROOF',
  [`${agent}/PrepareCertificates`]: 'PROOF',
  [`${agent}/UpdateRelease`]: 'PROOF',
  [`${agent}/Configure`]: 'PROOF',
  [`${agent}/Restart`]: 'PROOF',
  [`${agent}/Shutdown`]: 'PROOF',
  [`${agent}/Reprovision`]: 'PROOF',
  [`${agent}/GetRunStatus`]: 'PROOF',
  [`${events}/WatchEvents`]: readers,
  [`${events}/ListEvents`]: readers,
  [`${inspection}/ListNodeProblems`]: readers,
  [`${inspection}/GetDelivery`]: readers,
  [`${inspection}/ListProfileInputs`]: operators,
  'slipway.provisioner.v1.BackupService/ExportStore': operators,
  'slipway.provisioner.v1.BackupService/RecordBackup': operators,
  [`${plans}/PlanNodes`]: operators,
  [`${revisions}/ListRevisions`]: readers,
  [`${revisions}/GetRevisionFiles`]: operators,
  [`${revisions}/ProposeRevision`]: ['admin'],
  [`${revisions}/PlanCandidate`]: ['admin'],
  [`${revisions}/PublishRevision`]: ['admin'],
  [`${changes}/ProposeUndo`]: ['admin'],
  [`${changes}/PlanChange`]: ['admin'],
  [`${changes}/ApplyChange`]: ['admin'],
  [`${changes}/GetChange`]: readers,
  [`${changes}/ListChanges`]: readers,
  [`${changes}/StopChange`]: operators,
  'slipway.provisioner.v1.AuthorityService/GetAuthorities': readers,
  'slipway.provisioner.v1.AuthorityService/ApproveAuthorities': operators,
  'slipway.provisioner.v1.AuthorityService/ListServiceAuthorities': operators,
  [`${fleet}/ListNodeRecords`]: readers,
  [`${fleet}/GetFleetTotals`]: readers,
  [`${fleet}/GetFleetHealth`]: readers,
  [`${fleet}/RestartNode`]: operators,
  [`${fleet}/ShutdownNode`]: operators,
  [`${fleet}/UpdateNode`]: operators,
  [`${fleet}/CancelUpdate`]: operators,
  [`${fleet}/GetHookOutput`]: ['admin'],
  [`${identities}/ListIdentities`]: readers,
  [`${identities}/ListPendingMachines`]: readers,
  [`${identities}/ApproveIdentity`]: operators,
  [`${identities}/RetireIdentity`]: operators,
  [`${identities}/ForgetIdentity`]: operators,
  [`${identities}/AllowRebind`]: operators,
  [`${identities}/OpenEnrolment`]: operators,
  [`${operatorService}/RevokeOperator`]: operators,
  [`${operatorService}/ListRevokedOperators`]: readers,
  [`${operatorService}/ListOperators`]: readers,
  [`${operatorService}/RecordOperators`]: operators,
  [`${peers}/Forward`]: ['provisioner'],
  [`${peers}/GetSettings`]: ['provisioner'],
  [`${peers}/SurveyNodes`]: ['provisioner'],
  [`${peers}/PlanShare`]: ['provisioner'],
  [`${peers}/LoadCandidate`]: ['provisioner'],
  [`${provisioner}/GetStatus`]: readers,
  [`${provisioner}/ListHosts`]: readers,
  [`${provisioner}/GetHost`]: readers,
  [`${provisioner}/Pause`]: operators,
  [`${provisioner}/Resume`]: operators,
  [`${provisioner}/ProvisionHost`]: operators,
  [`${provisioner}/ReprovisionHost`]: operators,
  [`${provisioner}/ReleaseHost`]: operators,
  [`${provisioner}/ForgetMember`]: operators,
  [`${provisioner}/TestHelper`]: operators,
  [`${rollouts}/UploadRollout`]: operators,
  [`${rollouts}/StartRollout`]: operators,
  [`${rollouts}/GetRollout`]: readers,
  [`${rollouts}/ListRollouts`]: readers,
  [`${rollouts}/ListUntouchedNodes`]: readers,
  [`${rollouts}/StopRollout`]: operators,
  [`${rollouts}/ResumeRollout`]: operators,
  [`${secrets}/SetSecret`]: ['admin'],
  [`${secrets}/ListSecrets`]: ['admin'],
  [`${secrets}/DeleteSecret`]: ['admin'],
  [`${tokens}/GetNodeSettings`]: ['admin'],
  [`${tokens}/GetJoinRule`]: operators,
  [`${tokens}/IssueToken`]: ['admin'],
  [`${tokens}/RecordToken`]: operators,
  [`${tokens}/ListTokens`]: ['admin'],
  [`${tokens}/RevokeTokens`]: ['admin'],
  [`${webhooks}/ListWebhooks`]: readers,
  [`${webhooks}/TestWebhook`]: operators,
  [`${webhooks}/SkipWebhookEvent`]: operators,
};

interface Rpc {
  /** For example, `slipway.discovery.v1.NodeDiscoveryService/WatchNodes`. */
  readonly path: string;
  readonly streams: boolean;
}

/** A mock node without a key does not serve these. The tests in test/e2e/agent check their access. */
const realAgentOnly = [
  'AgentReleaseService',
  'HookOutputService',
  'JoinService',
  'SiteCaService',
  'TpmService',
];

/** Every RPC of every contract, from the descriptors that buf builds. */
const contracts: readonly Rpc[] = (() => {
  const path = fileURLToPath(new URL('../../proto/descriptors.binpb', import.meta.url));
  return fromBinary(FileDescriptorSetSchema, readFileSync(path)).file.flatMap((file) =>
    file.service
      .filter(({ name }) => !realAgentOnly.includes(name))
      .flatMap((service) =>
        service.method.map(({ name, serverStreaming }) => ({
          path: `${file.package}.${service.name}/${name}`,
          streams: serverStreaming,
        })),
      ),
  );
})();

test('the table lists exactly the RPCs in the contracts', () => {
  expect(Object.keys(table).sort()).toEqual(contracts.map(({ path }) => path).sort());
});

test('the access rules of the services match the table', () => {
  const given: Record<string, Access> = {};
  for (const [service, access] of [
    [discovery, discoveryAccess],
    [refusals, refusalAccess],
    [registry, registryAccess],
    [callHome, callHomeAccess],
    [statements, caStatementAccess],
    [tunnels, tunnelAccess],
    [bindings, bindingAccess],
    [agent, agentAccess],
  ] as const) {
    for (const [name, requirement] of Object.entries(access)) given[`${service}/${name}`] = requirement;
  }
  for (const [path, { permission }] of rpcs) given[path.slice(1)] = permission.access;
  const listed = Object.entries(table).map(([path, requirement]) => [
    path,
    typeof requirement === 'string' ? 'OPEN' : requirement,
  ]);
  expect(given).toEqual(Object.fromEntries(listed));
});

/** Callers without a valid client certificate. */
const unauthenticated = [
  'none',
  'another CA',
  'a CA that looks the same',
  'expired',
  'not yet valid',
  'for servers',
  'without usage',
] as const;

type Caller = Role | (typeof unauthenticated)[number] | 'no role';

let site: TestSite;
const certificates = new Map<Caller, TestCertificate | undefined>();

beforeAll(async () => {
  site = await TestSite.create();
  const all = roles.map((role) => `slipway:role:${role}`);
  const good = { usages: ['serverAuth', 'clientAuth'], uris: all } as const;
  const other = await makeAuthority({ name: 'site CA' });
  certificates.set('none', undefined);
  certificates.set('another CA', await makeCertificate({ ...good, issuer: other }));
  // Only the signature distinguishes this certificate from a valid one.
  certificates.set(
    'a CA that looks the same',
    await makeCertificate({ ...good, issuer: other, keyIds: false }),
  );
  const past = { notBefore: new Date(Date.now() - 9 * dayMs), notAfter: new Date(Date.now() - dayMs) };
  certificates.set('expired', await site.issue({ ...good, ...past }));
  certificates.set('not yet valid', await site.issue({ ...good, notBefore: new Date(Date.now() + dayMs) }));
  certificates.set('for servers', await site.issue({ ...good, usages: ['serverAuth'] }));
  certificates.set('without usage', await site.issue({ uris: all }));
  const foreign = { uris: ['slipway:role:owner'], dns: ['slipway-role-viewer'] };
  certificates.set('no role', await site.issue({ ...good, ...foreign }));
  for (const role of roles)
    certificates.set(role, await site.issue({ ...good, uris: [`slipway:role:${role}`] }));
});

function contextOf(caller: Caller): SecureContextOptions {
  const certificate = certificates.get(caller);
  return {
    ca: site.ca.certificatePem,
    ...(certificate && { cert: certificate.certificatePem, key: certificate.keyPem }),
  };
}

/** Creates a generic gRPC client that presents the caller's certificate. */
function clientOf(address: string, caller: Caller): Client {
  const secured = credentials.createFromSecureContext(createSecureContext(contextOf(caller)), {
    checkServerIdentity: () => undefined,
  });
  const client = new Client(address, secured, {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.ssl_target_name_override': 'localhost',
  });
  onTestFinished(() => client.close());
  return client;
}

interface CallResult {
  /** PASSED covers every other status, including errors from the handler. */
  readonly result: 'PASSED' | 'UNAUTHENTICATED' | 'PERMISSION_DENIED';
  readonly error: RpcError | undefined;
  readonly messages: number;
}

const pass = (bytes: Buffer) => bytes;

/** Calls the RPC, by default with an empty request. Cancels a stream after its first message. */
function callRpc(client: Client, { path, streams }: Rpc, request = Buffer.of()): Promise<CallResult> {
  const deadline = Date.now() + 10_000;
  return new Promise((resolve) => {
    let messages = 0;
    const answer = (failure: ServiceError | null) => {
      const error = failure === null ? undefined : fromServiceError(failure);
      const refusals = {
        [status.UNAUTHENTICATED]: 'UNAUTHENTICATED',
        [status.PERMISSION_DENIED]: 'PERMISSION_DENIED',
      };
      const result = Reflect.get(refusals, error?.code ?? status.OK) ?? 'PASSED';
      resolve({ result, error, messages });
    };
    if (!streams) {
      client.makeUnaryRequest(`/${path}`, pass, pass, request, new Metadata(), { deadline }, (error) =>
        answer(error),
      );
      return;
    }
    const stream = client.makeServerStreamRequest(`/${path}`, pass, pass, request, new Metadata(), {
      deadline,
    });
    stream.on('data', () => {
      messages++;
      stream.cancel();
      answer(null);
    });
    stream.on('error', answer);
    stream.on('end', () => answer(null));
  });
}

/** Returns the `tls` settings for a service of this site. */
async function tlsOf(service: string) {
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  folder.put(await site.issue(ofService(service)), [site.ca]);
  return { mode: 'required', ...folder.paths };
}

async function startServices() {
  const discoveryApp = await startDiscovery({ tls: await tlsOf('discovery') });
  const { consumers, nodes } = discoveryApp.addresses;
  const provisionerApp = await new Site().start([consumers], { tls: await tlsOf('provisioner') });
  return { consumers, nodes, api: provisionerApp.addresses.api ?? '' };
}

const served = contracts.filter(({ path }) => typeof table[path] !== 'string');

function expected(requirement: Requirement | undefined, caller: Caller): CallResult['result'] {
  if (unauthenticated.some((name) => name === caller)) return 'UNAUTHENTICATED';
  const held = caller === 'admin' ? ['admin', 'operator'] : [caller];
  const isAllowed = Array.isArray(requirement) && held.some((role) => requirement.includes(role));
  return isAllowed ? 'PASSED' : 'PERMISSION_DENIED';
}

test('each caller gets the access in the table, and each rejection has a reason code', async () => {
  const { consumers, api } = await startServices();
  const actual: Record<string, Record<string, string>> = {};
  const wanted: Record<string, Record<string, string>> = {};
  for (const caller of [...unauthenticated, 'no role', ...roles] as const) {
    const discoveryClient = clientOf(consumers, caller);
    const provisionerClient = clientOf(api, caller);
    const results: Record<string, string> = {};
    for (const rpc of served) {
      const client = [discovery, tunnels, bindings].some((service) => rpc.path.startsWith(service))
        ? discoveryClient
        : provisionerClient;
      const { result, messages, error } = await callRpc(client, rpc);
      results[rpc.path] = result;
      if (result === 'PASSED') continue;
      expect(messages).toBe(0);
      expect(error?.reason).toBe(result === 'UNAUTHENTICATED' ? 'CERTIFICATE_INVALID' : 'ROLE_MISSING');
    }
    actual[caller] = results;
    wanted[caller] = Object.fromEntries(served.map(({ path }) => [path, expected(table[path], caller)]));
  }
  expect(actual).toEqual(wanted);
});

test('a malformed or oversized request does not bypass the access check', async () => {
  const { consumers } = await startServices();
  const client = clientOf(consumers, 'viewer');
  for (const bytes of [Buffer.alloc(64, 0xff), Buffer.alloc(5 << 20)]) {
    const error = await new Promise((resolve) =>
      client.makeUnaryRequest(
        `/${discovery}/Discover`,
        pass,
        pass,
        bytes,
        new Metadata(),
        { deadline: Date.now() + 10_000 },
        resolve,
      ),
    );
    expect(error).toMatchObject({ code: status.PERMISSION_DENIED });
  }
});

test('health checks are open, and reflection needs a role except on the node listener', async () => {
  const { consumers, nodes, api } = await startServices();
  const health = { path: 'grpc.health.v1.Health/Check', streams: false };
  const watch = { path: 'grpc.health.v1.Health/Watch', streams: true };
  for (const address of [consumers, api, nodes]) {
    for (const rpc of [health, watch]) {
      const { error } = await callRpc(clientOf(address, 'none'), rpc);
      expect(error).toBeUndefined();
    }
  }
  for (const version of ['v1', 'v1alpha']) {
    const reflection = {
      path: `grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
      streams: true,
    };
    for (const address of [consumers, api]) {
      for (const [caller, result] of [
        ['none', 'UNAUTHENTICATED'],
        ['no role', 'PERMISSION_DENIED'],
        ['viewer', 'PASSED'],
      ] as const) {
        expect((await callRpc(clientOf(address, caller), reflection)).result).toBe(result);
      }
    }
    expect((await callRpc(clientOf(nodes, 'none'), reflection)).result).toBe('PASSED');
  }
});

test("the node listener and the consumer listener do not serve each other's RPCs", async () => {
  const { consumers, nodes } = await startServices();
  const served = (address: string, path: string) =>
    callRpc(clientOf(address, 'operator'), { path, streams: false }).then(({ error }) => error?.code);
  for (const { path } of contracts.filter(({ path }) => path.startsWith(discovery))) {
    expect(await served(nodes, path)).toBe(status.UNIMPLEMENTED);
  }
  expect(await served(consumers, `${registry}/Report`)).toBe(status.UNIMPLEMENTED);
});

test('an unsigned report is rejected, with or without a client certificate', async () => {
  const { nodes } = await startServices();
  const report = Buffer.from(
    NodeReport.encode(NodeReport.fromPartial({ identity: 'n1.example.net' })).finish(),
  );
  const request = Buffer.from(ReportRequest.encode(ReportRequest.fromPartial({ report })).finish());
  for (const caller of ['none', 'operator'] as const) {
    const { error } = await callRpc(
      clientOf(nodes, caller),
      { path: `${registry}/Report`, streams: false },
      request,
    );
    expect(error).toMatchObject({ code: status.UNAUTHENTICATED, reason: 'SIGNATURE_INVALID' });
  }
});

describe('an agent', () => {
  const rpcs = contracts.filter(({ path }) => path.startsWith(agent)).map(({ path }) => path);

  test.each(rpcs)('rejects a wrong proof unless the RPC is open: %s', async (path) => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, 'secret'), 's3cret');
    const flags = ['--dir', join(folder, 'node'), '--secret-file', join(folder, 'secret')];
    const { port } = await startMockNode({ flags });
    const name = path.slice(path.lastIndexOf('/') + 1);
    const node = new NodeClient(`127.0.0.1:${port}`, 'another');
    const run = newRun();
    const refusal = node.callAs(run, name).then(
      () => undefined,
      (error: RpcError) => [status[error.code], error.reason],
    );
    expect(await refusal).toEqual(table[path] === 'OPEN' ? undefined : ['UNAUTHENTICATED', 'PROOF_INVALID']);
  });
});

test('every listener rejects TLS 1.2', async () => {
  const { consumers, nodes, api } = await startServices();
  const { port: agentPort } = await startMockNode({ flags: ['--tls-mode=required'] });
  for (const address of [consumers, nodes, api, `127.0.0.1:${agentPort}`]) {
    const port = Number(address.split(':').at(-1));
    const options = {
      ...contextOf('operator'),
      port,
      ALPNProtocols: ['h2'],
      checkServerIdentity: () => undefined,
    };
    const old = connectTls({ ...options, maxVersion: 'TLSv1.2' });
    onTestFinished(() => void old.destroy());
    const [error] = await once(old, 'error');
    expect(error).toMatchObject({ message: expect.stringMatching(/protocol version/) });
    // The agent's certificate is self-signed.
    const modern = connectTls({ ...options, rejectUnauthorized: port !== agentPort });
    onTestFinished(() => void modern.destroy());
    await once(modern, 'secureConnect');
    expect(modern.getProtocol()).toBe('TLSv1.3');
  }
});
