// gRPC client for a node's agent. Adds the proof and fence metadata and limits reply sizes. Each call is a
// single attempt.

import { Metadata } from '@grpc/grpc-js';
import type { AgentRelease } from '../../../../shared/agent/state/managed-settings.ts';
import type { Clock } from '../../../../shared/async/clock.ts';
import {
  AgentReleaseServiceService,
  DownloadReleaseResponse,
} from '../../../../shared/gen/slipway/node/v1/agent_release.ts';
import {
  GetHookOutputResponse,
  HookOutputServiceService,
} from '../../../../shared/gen/slipway/node/v1/hook_output.ts';
import { GetJoinJwtResponse, JoinServiceService } from '../../../../shared/gen/slipway/node/v1/join.ts';
import {
  ConfigureResponse,
  GenerateCsrRequest,
  GenerateCsrResponse,
  GenerateEd25519KeyResponse,
  GetInventoryResponse,
  GetJwtResponse,
  GetRunStatusResponse,
  IdentifyResponse,
  PrepareCertificatesResponse,
  ReprovisionResponse,
  RestartResponse,
  ShutdownResponse,
  NodeAgentServiceService as service,
  UpdateReleaseResponse,
} from '../../../../shared/gen/slipway/node/v1/node.ts';
import {
  ApplyCaStatementsResponse,
  SiteCaServiceService,
} from '../../../../shared/gen/slipway/node/v1/site_ca.ts';
import {
  ActivateCredentialResponse,
  GetTpmKeysResponse,
  TpmServiceService,
} from '../../../../shared/gen/slipway/node/v1/tpm.ts';
import type { DirectConnection } from '../../../../shared/grpc/client/direct/connection.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { writeNodeMetadata } from '../../../../shared/grpc/node-metadata.ts';
import { toDuration } from '../../../../shared/grpc/time.ts';
import type { DownloadProgress } from '../../../../shared/model/agent-upgrade.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { Inventory } from '../../model/inventory.ts';
import type { Configuration } from '../../model/node-agent.ts';
import {
  type CallCode,
  type Caller,
  type CallFailure,
  type CallLimits,
  type CertificateKeys,
  type NodeAgent,
  NodeCallError,
  type NodeCsr,
  type NodeDescription,
  type NodeKey,
  type NodeToken,
  type NodeTpm,
  type Release,
  type RestartNotice,
  type RunStatus,
  type WantedKeys,
} from '../../model/node-agent.ts';
import { CallerProof } from './caller-proof.ts';
import {
  ReplyError,
  toCallFailure,
  toCertificateKeys,
  toConfigureRequest,
  toDigest,
  toInventory,
  toNodeCsr,
  toNodeDescription,
  toNodeKey,
  toNodeToken,
  toRestartNotice,
  toRunStatus,
} from './convert.ts';

/** The wire names of the agent's RPCs. */
export type NodeRpc =
  | 'Identify'
  | 'GetJwt'
  | 'GetJoinJwt'
  | 'GetTpmKeys'
  | 'ActivateCredential'
  | 'GenerateEd25519Key'
  | 'GetInventory'
  | 'GenerateCsr'
  | 'PrepareCertificates'
  | 'UpdateRelease'
  | 'DownloadRelease'
  | 'Configure'
  | 'Restart'
  | 'Shutdown'
  | 'Reprovision'
  | 'GetRunStatus'
  | 'ApplyCaStatements'
  | 'GetHookOutput';

/** Notified after every call attempt. */
export interface AttemptObserver {
  /** @param code empty if the caller aborted the call */
  observe(rpc: NodeRpc, code: CallCode | 'OK' | '', durationMs: number): void;
}

export interface NodeClientOptions {
  readonly site: string;
  /** This provisioner's instance id. */
  readonly provisioner: string;
  readonly maxInventoryBytes: number;
  readonly clock: Clock;
  readonly observer: AttemptObserver;
}

/**
 * A node's reply, except its inventory, to which `max_inventory` applies.
 * @limit runs The run fails with `MESSAGE_TOO_LARGE`.
 */
export const maxReplyBytes = 1 << 20;
/** The 64 KiB of output that the contract allows, and its encoding. */
const maxHookOutputReplyBytes = 65 << 10;

interface Method<Req> {
  readonly path: string;
  readonly requestSerialize: (request: Req) => Buffer;
}

interface Exchange<Req, T> {
  readonly rpc: NodeRpc;
  readonly method: Method<Req>;
  readonly request: Req;
  readonly caller?: Caller;
  /** Size limit for the reply. */
  readonly maxBytes?: number;
  readonly read: (reply: Buffer) => T;
}

/** Implements NodeAgent over one connection. */
export class NodeClient implements NodeAgent {
  readonly #connection: DirectConnection;
  readonly #certificateSha256: () => string;
  readonly #options: NodeClientOptions;
  readonly #proof = new CallerProof();

  readonly tpm: NodeTpm = {
    getKeys: (limits) => {
      const read = (reply: Buffer) => GetTpmKeysResponse.decode(reply);
      return this.#call(
        { rpc: 'GetTpmKeys', method: TpmServiceService.getTpmKeys, request: {}, read },
        limits,
      );
    },
    activate: (request, limits) => {
      const method = TpmServiceService.activateCredential;
      const read = (reply: Buffer) => ActivateCredentialResponse.decode(reply).proof;
      return this.#call({ rpc: 'ActivateCredential', method, request, read }, limits);
    },
  };

  /**
   * @param certificateSha256 returns the hash of the certificate that the node presents; empty without TLS
   */
  constructor(connection: DirectConnection, certificateSha256: () => string, options: NodeClientOptions) {
    this.#connection = connection;
    this.#certificateSha256 = certificateSha256;
    this.#options = options;
  }

  identify(limits: CallLimits): Promise<NodeDescription> {
    const read = (reply: Buffer) =>
      toNodeDescription(IdentifyResponse.decode(reply), this.#certificateSha256());
    return this.#call({ rpc: 'Identify', method: service.identify, request: {}, read }, limits);
  }

  getJwt(caller: Caller, limits: CallLimits): Promise<NodeToken> {
    const read = (reply: Buffer) => toNodeToken(GetJwtResponse.decode(reply), caller.enrolment !== undefined);
    return this.#call({ rpc: 'GetJwt', method: service.getJwt, request: {}, caller, read }, limits);
  }

  getJoinJwt(siteCas: readonly string[], limits: CallLimits): Promise<Secret> {
    const request = { siteCas: [...siteCas] };
    const read = (reply: Buffer) => new Secret(GetJoinJwtResponse.decode(reply).jwt);
    return this.#call({ rpc: 'GetJoinJwt', method: JoinServiceService.getJoinJwt, request, read }, limits);
  }

  generateKey(caller: Caller, nonce: Uint8Array, limits: CallLimits): Promise<NodeKey> {
    const method = service.generateEd25519Key;
    const request = { nonce: Buffer.from(nonce) };
    const read = (reply: Buffer) => toNodeKey(GenerateEd25519KeyResponse.decode(reply));
    return this.#call({ rpc: 'GenerateEd25519Key', method, request, caller, read }, limits);
  }

  getInventory(caller: Caller, limits: CallLimits): Promise<Inventory> {
    const read = (reply: Buffer) => toInventory(GetInventoryResponse.decode(reply));
    const maxBytes = this.#options.maxInventoryBytes;
    return this.#call(
      { rpc: 'GetInventory', method: service.getInventory, request: {}, caller, maxBytes, read },
      limits,
    );
  }

  generateCsr(caller: Caller, commonName: string, limits: CallLimits): Promise<NodeCsr> {
    const request = GenerateCsrRequest.fromPartial({ commonName });
    const read = (reply: Buffer) => toNodeCsr(GenerateCsrResponse.decode(reply));
    return this.#call({ rpc: 'GenerateCsr', method: service.generateCsr, request, caller, read }, limits);
  }

  prepareCertificates(caller: Caller, request: WantedKeys, limits: CallLimits): Promise<CertificateKeys> {
    const method = service.prepareCertificates;
    const read = (reply: Buffer) => toCertificateKeys(PrepareCertificatesResponse.decode(reply));
    return this.#call({ rpc: 'PrepareCertificates', method, request, caller, read }, limits);
  }

  updateRelease(caller: Caller, { repository, version }: Release, limits: CallLimits): Promise<void> {
    const request = { repository, version };
    const method = service.updateRelease;
    return this.#call(
      { rpc: 'UpdateRelease', method, request, caller, read: check(UpdateReleaseResponse) },
      limits,
    );
  }

  downloadRelease(
    caller: Caller,
    release: AgentRelease,
    limits: CallLimits,
  ): Promise<DownloadProgress | undefined> {
    const method = AgentReleaseServiceService.downloadRelease;
    const request = { releaseJson: JSON.stringify(release) };
    const read = (reply: Buffer) => DownloadReleaseResponse.decode(reply).progress;
    return this.#call({ rpc: 'DownloadRelease', method, request, caller, read }, limits);
  }

  configure(caller: Caller, configuration: Configuration, limits: CallLimits): Promise<string> {
    const request = toConfigureRequest(configuration);
    const read = (reply: Buffer) => toDigest(ConfigureResponse.decode(reply));
    return this.#call({ rpc: 'Configure', method: service.configure, request, caller, read }, limits);
  }

  restart(caller: Caller, splayMs: number, limits: CallLimits): Promise<void> {
    const request = { splay: toDuration(splayMs) };
    return this.#call(
      { rpc: 'Restart', method: service.restart, request, caller, read: check(RestartResponse) },
      limits,
    );
  }

  shutdown(caller: Caller, limits: CallLimits): Promise<void> {
    return this.#call(
      { rpc: 'Shutdown', method: service.shutdown, request: {}, caller, read: check(ShutdownResponse) },
      limits,
    );
  }

  reprovision(caller: Caller, limits: CallLimits): Promise<RestartNotice> {
    const read = (reply: Buffer) => toRestartNotice(ReprovisionResponse.decode(reply));
    return this.#call({ rpc: 'Reprovision', method: service.reprovision, request: {}, caller, read }, limits);
  }

  getRunStatus(caller: Caller, limits: CallLimits): Promise<RunStatus> {
    const request = { runId: caller.runId };
    const read = (reply: Buffer) => toRunStatus(GetRunStatusResponse.decode(reply));
    return this.#call({ rpc: 'GetRunStatus', method: service.getRunStatus, request, caller, read }, limits);
  }

  applyCaStatements(statementsJson: string, limits: CallLimits): Promise<number> {
    const method = SiteCaServiceService.applyCaStatements;
    const read = (reply: Buffer) => ApplyCaStatementsResponse.decode(reply).caStatement;
    return this.#call({ rpc: 'ApplyCaStatements', method, request: { statementsJson }, read }, limits);
  }

  getHookOutput(caller: Caller, limits: CallLimits): Promise<string> {
    const method = HookOutputServiceService.getHookOutput;
    const read = (reply: Buffer) => GetHookOutputResponse.decode(reply).output;
    const maxBytes = maxHookOutputReplyBytes;
    return this.#call({ rpc: 'GetHookOutput', method, request: {}, caller, maxBytes, read }, limits);
  }

  close(): void {
    this.#connection.close();
  }

  async #call<Req, T>(exchange: Exchange<Req, T>, limits: CallLimits): Promise<T> {
    const { clock, observer } = this.#options;
    const startedAt = clock.monotonic();
    let code: CallCode | 'OK' | '' = '';
    try {
      const reply = await this.#send(exchange, limits);
      code = 'OK';
      return read(exchange, reply);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const failure = toCallFailure(error);
      code = codeOf(failure);
      throw new NodeCallError(failure, { cause: error });
    } finally {
      observer.observe(exchange.rpc, code, clock.monotonic() - startedAt);
    }
  }

  /** Returns the undecoded reply, so that the size limit applies to the bytes received. */
  #send<Req, T>({ method, request, caller }: Exchange<Req, T>, limits: CallLimits): Promise<Buffer> {
    const metadata = caller === undefined ? new Metadata() : this.#metadata(caller);
    if (limits.traceparent !== undefined) metadata.set('traceparent', limits.traceparent);
    return this.#connection.call(
      { path: method.path, message: method.requestSerialize(request), metadata },
      limits,
    );
  }

  #metadata(caller: Caller): Metadata {
    const { identity, bootId, runId, fence, enrolment, update } = caller;
    const { site, provisioner } = this.#options;
    const proof = this.#proof.of(caller, this.#certificateSha256());
    return writeNodeMetadata({
      proof,
      identity,
      boot: bootId,
      site,
      provisioner,
      run: runId,
      fence,
      enrolment,
      update,
    });
  }
}

/** Decodes a reply whose fields are unused, so that malformed bytes do not count as success. */
function check(message: { decode(reply: Buffer): unknown }): (reply: Buffer) => void {
  return (reply) => void message.decode(reply);
}

/** @throws NodeCallError if the reply is too large or invalid */
function read<Req, T>({ rpc, maxBytes = maxReplyBytes, read }: Exchange<Req, T>, reply: Buffer): T {
  if (reply.length > maxBytes) {
    const message = `the reply to ${rpc} has ${reply.length} bytes, more than ${maxBytes}`;
    throw new NodeCallError({ kind: 'REPLY_TOO_LARGE', message });
  }
  try {
    return read(reply);
  } catch (error) {
    const why = error instanceof ReplyError ? error.message : 'it cannot be decoded';
    throw new NodeCallError(
      { kind: 'REPLY_INVALID', message: `the reply to ${rpc} is invalid: ${why}` },
      { cause: error },
    );
  }
}

function codeOf(failure: CallFailure): CallCode | 'OK' {
  return failure.kind === 'STATUS' || failure.kind === 'NOT_SENT' ? failure.code : 'OK';
}
