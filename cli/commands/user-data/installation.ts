// Defines the inputs from which a node's script is built.

import type { HttpProxy } from '../../../shared/agent/call-home/connect-proxy.ts';
import type { AgentPackage } from './agent-packages.ts';
import type { CarriedPackage } from './carried-package.ts';

export interface Installation {
  /** Names for the distribution's package manager. */
  readonly packages: readonly string[];
  /** The node takes the first that fits. Empty if its image has the agent. */
  readonly agentPackages: readonly AgentPackage[];
  /** The package that the script itself contains, instead of `agentPackages`. */
  readonly carried: CarriedPackage | undefined;
  /** The agent's first discovery address, and its settings `proxy` and `cloud_init_timeout`. */
  readonly discovery: string;
  readonly proxy: HttpProxy | undefined;
  readonly cloudInitTimeoutMs: number;
  /** How long the node retries each download and installation. */
  readonly retrySeconds: number;
  /** How long the script waits for the node's result. Undefined if it does not. */
  readonly waitSeconds: number | undefined;
  /** Only root may read them: besides the token, the settings can hold a proxy's password. */
  readonly files: readonly { readonly path: string; readonly content: string }[];
  readonly sshKeys: readonly string[];
  /** Compresses the script's functions, which makes them unreadable. */
  readonly isCompressed?: boolean;
}

/** A script that carries the package or waits is for a running server. Any other is for a first boot. */
export function isForServer({ carried, waitSeconds }: Installation): boolean {
  return carried !== undefined || waitSeconds !== undefined;
}
