// Simulates the node client, network and node server, with certificate pinning, deadlines, broken connections
// and errors.

import { status } from '@grpc/grpc-js';
import { ReplyError, toCallFailure } from '../../../services/provisioner/cycle/node-client/convert.ts';
import type { NodeRpc } from '../../../services/provisioner/cycle/node-client/node-client.ts';
import {
  type Caller,
  type CallFailure,
  type CallLimits,
  type Dial,
  type FirstContact,
  type NodeAddress,
  NodeCallError,
} from '../../../services/provisioner/model/node-agent.ts';
import { toRpcError } from '../../../shared/agent/api/refusals.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { ReceivedNodeMetadata } from '../../../shared/grpc/node-metadata.ts';
import { proof } from '../../../shared/trust/proof.ts';
import { type CallFaults, type Faults, never } from './faults.ts';
import type { NodeBoot, SimulatedNode } from './node.ts';
import { createNodeAgent, type Invoke } from './node-agent.ts';
import type { ProcessInstance } from './process-instance.ts';

export interface NetworkOptions {
  readonly clock: Clock;
  readonly faults: Faults;
  /** Returns the machine at an address, even if it is down. */
  readonly nodeAt: (address: string) => SimulatedNode | undefined;
}

/** The provisioner process that makes the calls. */
export interface Dialler {
  readonly proc: ProcessInstance;
  readonly site: string;
  /** The provisioner's instance ID. */
  readonly provisioner: string;
}

export class Network {
  readonly #options: NetworkOptions;

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  /** Returns a provisioner's dial function, which works until that process exits. */
  dialFrom(dialler: Dialler): Dial {
    return (target) =>
      createNodeAgent((rpc, caller, limits, invoke) =>
        this.#call(dialler, target, { rpc, caller, invoke }, limits),
      );
  }

  /** Returns the function that connects to an address and accepts any certificate. */
  firstContactFrom(dialler: Dialler): FirstContact {
    return (address) => {
      const node = this.#options.nodeAt(address);
      const certificateSha256 = node?.boot?.certificateSha256 ?? '';
      const target = { identity: node?.identity, address, certificateSha256 } as NodeAddress;
      return { agent: this.dialFrom(dialler)(target), certificateSha256: () => certificateSha256 };
    };
  }

  /** Makes one attempt with a deadline. The promise never settles if the calling process exits. */
  #call<T>(dialler: Dialler, target: NodeAddress, request: Request<T>, limits: CallLimits): Promise<T> {
    return dialler.proc.during(
      () =>
        new Promise<T>((resolve, reject) => {
          const { signal, timeoutMs } = limits;
          if (signal.aborted) {
            reject(signal.reason);
            return;
          }
          const cancelled = new AbortController();
          const cancel = (error: unknown) => {
            cancelled.abort(error);
            reject(error);
          };
          const onAbort = () => cancel(signal.reason);
          const onExit = () => cancelled.abort(dialler.proc.ended.reason);
          const timer = this.#options.clock.setTimer(timeoutMs, () => cancel(deadlineExceeded()));
          signal.addEventListener('abort', onAbort, { once: true });
          dialler.proc.ended.addEventListener('abort', onExit, { once: true });
          this.#transport(dialler, target, request, cancelled.signal)
            .then(resolve, reject)
            .finally(() => {
              timer.cancel();
              signal.removeEventListener('abort', onAbort);
              dialler.proc.ended.removeEventListener('abort', onExit);
            });
          cancelled.signal.addEventListener('abort', () => timer.cancel(), { once: true });
        }),
    );
  }

  /** Delivers the request over a connection that breaks when the node goes down. */
  #transport<T>(
    dialler: Dialler,
    target: NodeAddress,
    request: Request<T>,
    cancelled: AbortSignal,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const node = this.#options.nodeAt(target.address);
      const faults = this.#options.faults.take(node?.identity ?? target.address, request.rpc);
      const boot = node?.boot;
      if (boot === undefined) {
        reject(notSent());
      } else if (target.anyBoot !== true && target.certificateSha256 !== boot.certificateSha256) {
        reject(notSent({ anotherCertificate: true }));
      } else {
        const onBreak = () => reject(dropped());
        boot.ended.addEventListener('abort', onBreak, { once: true });
        const metadata = metadataOf(dialler, request.caller, boot);
        this.#handle(boot, request, faults, { caller: metadata, signal: cancelled })
          .then(resolve, reject)
          .finally(() => boot.ended.removeEventListener('abort', onBreak));
      }
    });
  }

  async #handle<T>(
    boot: NodeBoot,
    { rpc, invoke }: Request<T>,
    faults: CallFaults,
    call: { readonly caller: ReceivedNodeMetadata; readonly signal: AbortSignal },
  ): Promise<T> {
    await faults.runActions('ARRIVES');
    if (faults.delayMs > 0) await sleep(this.#options.clock, faults.delayMs);
    if (faults.has('HANG')) return await never();
    if (faults.has('LOSE_REQUEST')) throw dropped();
    const answer = () => invoke(boot.agent, call, boot.certificateSha256).then(succeeded, failed);
    faults.offerReplay(async () => {
      await answer();
    });
    if (faults.has('DUPLICATE')) await answer();
    const reply = await answer();
    await faults.runActions('DONE');
    if (faults.has('LOSE_REPLY')) throw dropped();
    if (faults.has('HANG_AFTER')) return await never();
    await faults.runActions('ANSWERED');
    if ('error' in reply) throw asCallError(rpc, reply.error);
    return reply.value;
  }
}

interface Request<T> {
  readonly rpc: NodeRpc;
  /** Undefined for Identify. */
  readonly caller: Caller | undefined;
  readonly invoke: Invoke<T>;
}

function succeeded<T>(value: T): { readonly value: T } {
  return { value };
}

function failed(error: unknown): { readonly error: unknown } {
  return { error };
}

/** Builds the same metadata as node-client.ts, with a proof for the boot's certificate. */
function metadataOf(
  { site, provisioner }: Dialler,
  caller: Caller | undefined,
  { certificateSha256 }: NodeBoot,
): ReceivedNodeMetadata {
  if (caller === undefined) {
    return { proof: '', identity: '', boot: '', site: '', provisioner: '', run: '', fence: undefined };
  }
  const { identity, bootId, challenge, runId, fence, secret, enrolment, update } = caller;
  const callerProof = proof({
    secret: secret?.reveal() ?? '',
    identity,
    runId,
    challenge,
    certificateSha256,
  });
  return {
    proof: callerProof,
    identity,
    boot: bootId,
    site,
    provisioner,
    run: runId,
    fence,
    enrolment,
    update,
  };
}

/** Converts an error from the agent into the error that the real node client would throw. */
function asCallError(rpc: NodeRpc, error: unknown): NodeCallError {
  if (error instanceof ReplyError) {
    const message = `the reply to ${rpc}: ${error.message}`;
    return new NodeCallError({ kind: 'REPLY_INVALID', message }, { cause: error });
  }
  const rpcError = toRpcError(error);
  const answered = rpcError instanceof RpcError ? rpcError : new RpcError(status.INTERNAL, 'internal error');
  return new NodeCallError(toCallFailure(answered), { cause: error });
}

function notSent(more: { readonly anotherCertificate?: true } = {}): NodeCallError {
  const failure: CallFailure = {
    kind: 'NOT_SENT',
    code: 'UNAVAILABLE',
    message: 'No connection established',
  };
  return new NodeCallError({ ...failure, ...more });
}

function dropped(): NodeCallError {
  return new NodeCallError(toCallFailure(new RpcError(status.UNAVAILABLE, 'Connection dropped')));
}

function deadlineExceeded(): NodeCallError {
  return new NodeCallError(toCallFailure(new RpcError(status.DEADLINE_EXCEEDED, 'Deadline exceeded')));
}
