// Domain types for a call to the agent: the RPC, the caller and the arguments.

import type { ReceivedNodeMetadata } from '../../grpc/node-metadata.ts';
import type { RunId } from '../../model/identity.ts';
import type { Configuration } from './configuration.ts';
import type { CsrSubject } from './own-keys.ts';
import type { Release } from './release.ts';

/** The RPCs that go through admission: all except Identify. */
export type Rpc =
  | 'GetJwt'
  | 'GenerateEd25519Key'
  | 'GetInventory'
  | 'GenerateCsr'
  | 'PrepareCertificates'
  | 'DownloadRelease'
  | 'UpdateRelease'
  | 'Configure'
  | 'Restart'
  | 'Shutdown'
  | 'Reprovision'
  | 'GetRunStatus'
  | 'GetHookOutput';

/** The RPCs after which the agent stops or restarts. */
export type StopRpc = 'Restart' | 'Shutdown' | 'UpdateRelease' | 'Reprovision';

/** The caller's metadata, not yet validated. */
export type Caller = ReceivedNodeMetadata;

export interface Call {
  readonly caller: Caller;
  /** Aborted when the caller cancels or the deadline passes. */
  readonly signal: AbortSignal;
}

/** The arguments of the mutating RPCs. */
export type Arguments =
  | { readonly rpc: 'GenerateEd25519Key'; readonly nonce: Uint8Array }
  | { readonly rpc: 'GenerateCsr'; readonly subject: CsrSubject }
  | { readonly rpc: 'UpdateRelease'; readonly release: Release }
  | { readonly rpc: 'Configure'; readonly configuration: Configuration; readonly update?: Caller['update'] }
  | { readonly rpc: 'Restart'; readonly splayMs: number }
  | { readonly rpc: 'GetJwt' | 'PrepareCertificates' | 'Shutdown' | 'Reprovision' };

/** The run that holds the site lock, which is the run whose call was admitted last. */
export interface LockHolder {
  readonly site: string;
  readonly fence: bigint;
  readonly runId: RunId;
  /** Monotonic time of its last call, in milliseconds. */
  readonly lastCallAt: number;
}

/** A stop that has been accepted but has not happened yet. */
export interface PendingStop {
  readonly rpc: StopRpc;
  readonly runId: RunId;
  /** When to stop, in monotonic milliseconds. Infinite while an upgrade is running. */
  readonly at: number;
}
