// Defines an injected fault: the calls that it matches, its effect on them, and how often it triggers.

import type { StatusName } from '../../../shared/grpc/errors.ts';

/** Maps the RPC keywords of the fault syntax to RPC names. */
export const rpcOfWord = {
  identify: 'Identify',
  jwt: 'GetJwt',
  key: 'GenerateEd25519Key',
  inventory: 'GetInventory',
  csr: 'GenerateCsr',
  certificates: 'PrepareCertificates',
  update: 'UpdateRelease',
  configure: 'Configure',
  restart: 'Restart',
  shutdown: 'Shutdown',
  reprovision: 'Reprovision',
  status: 'GetRunStatus',
} as const;

export type RpcWord = keyof typeof rpcOfWord;

/** An RPC name from NodeAgentService. */
export type FaultedRpc = (typeof rpcOfWord)[RpcWord];

export const rpcWords = Object.keys(rpcOfWord) as readonly RpcWord[];

/** Returns the fault syntax's keyword for an RPC. */
export function rpcWordOf(rpc: FaultedRpc): RpcWord | undefined {
  return rpcWords.find((word) => rpcOfWord[word] === rpc);
}

/** Takes the place of the RPC in a fault that applies to the activation of a configuration. `*` does not include it. */
export const activationWord = 'activate';

/** The kinds of run that end in an activation, as in the SLIPWAY_RUN_KIND of a real agent's hooks. */
export const runKinds = ['provision', 'update', 'renewal'] as const;

export type RunKind = (typeof runKinds)[number];

/** The kinds of effect that take no value. */
export const plainKinds = [
  /** Resets the connection without executing the call. */
  'drop-request',
  /** Executes the call, then resets the connection without replying. */
  'drop-reply',
  /** Neither executes the call nor replies. */
  'hang',
  /** Executes the call but never replies. */
  'hang-after',
  /** Executes the call and replies with undecodable bytes. */
  'garbage',
  /** Identify returns a different identity. Other RPCs fail with IDENTITY_MISMATCH. */
  'wrong-identity',
  /** Executes the call twice in sequence and returns the second result. */
  'duplicate',
  /** Crashes and reboots the node without executing the call. */
  'crash-before',
  /** Executes the call, then crashes and reboots the node without replying. */
  'crash-after',
  /** Executes the call and replies, then reboots the node without reporting a shutdown. */
  'reboot',
  /** `update` only: the upgrade appears to succeed, but the node restarts on the old version. */
  'no-effect',
  /** `configure` only: the reply contains a digest that differs from the committed one. */
  'wrong-digest',
] as const;

export type PlainKind = (typeof plainKinds)[number];

/** The effect of a fault on a call. */
export type Effect =
  /** `delay:DURATION` starts the call late. The call is executed unless the caller has given up. */
  | { readonly kind: 'delay'; readonly delayMs: number }
  /** `error:CODE` fails the call with that gRPC status, without executing it. */
  | { readonly kind: 'error'; readonly code: Exclude<StatusName, 'OK'> }
  /** `activate` only: the node rolls the activation back. The value `provision`, `update` or `renewal` selects one kind of run. */
  | { readonly kind: 'fail'; readonly run?: RunKind }
  | { readonly kind: PlainKind };

export type EffectKind = Effect['kind'];

export const effectKinds: readonly EffectKind[] = ['delay', 'error', ...plainKinds, 'fail'];

/** The kinds that are valid for only one RPC. */
export const onlyFor: Readonly<Partial<Record<EffectKind, Fault['rpc']>>> = {
  fail: activationWord,
  'no-effect': 'update',
  'wrong-digest': 'configure',
};

export interface Fault {
  /** A pattern for the identities of the affected nodes. `*` matches any number of characters. */
  readonly identity: string;
  readonly rpc: RpcWord | typeof activationWord | '*';
  readonly effect: Effect;
  /** The probability, from 0 to 1, that the fault triggers on a matching call. */
  readonly probability: number;
  /** The maximum number of hits per node. Infinity means no limit. */
  readonly times: number;
}

/**
 * When an effect applies, which determines how effects combine.
 * - BEFORE: ends the call without executing it.
 * - DURING: delays or alters the execution.
 * - AFTER: ends the call after executing it.
 */
export type Timing = 'BEFORE' | 'DURING' | 'AFTER';

/** Returns when an effect applies in a call of this RPC. */
export function timingOf({ kind }: Effect, rpc: FaultedRpc): Timing {
  switch (kind) {
    case 'error':
    case 'fail':
    case 'drop-request':
    case 'hang':
    case 'crash-before':
      return 'BEFORE';
    case 'wrong-identity':
      return rpc === 'Identify' ? 'DURING' : 'BEFORE';
    case 'delay':
    case 'duplicate':
    case 'no-effect':
    case 'wrong-digest':
      return 'DURING';
    case 'drop-reply':
    case 'hang-after':
    case 'garbage':
    case 'crash-after':
    case 'reboot':
      return 'AFTER';
  }
}
