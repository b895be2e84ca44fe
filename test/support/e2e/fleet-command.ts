// Runs `slipway fleet` and other commands against a stack's provisioner.

import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { type SlipwayOptions, type SlipwayResult, slipway } from '../fakes/fake-terminal.ts';

export interface RecordJson {
  readonly identity: string;
  readonly state: string;
  readonly reason: string;
  readonly bootId: string;
  readonly version: string;
  readonly confirmedRunId: string;
  readonly credentialExpiresAt?: string;
  readonly unexpectedReturnAt?: string;
}

export interface FleetJson {
  readonly totals: {
    readonly total: number;
    readonly states: readonly { readonly state: string; readonly count: number }[];
    readonly reasons: readonly { readonly reason: string; readonly count: number }[];
  };
  readonly records: readonly RecordJson[];
}

/** Returns the variables that connect the CLI as an operator. A stack that has credentials must require TLS. */
export function operatorEnvironment({ trust, ports }: Stack): Record<string, string> {
  const address = { SLIPWAY_PROVISIONER: `127.0.0.1:${ports.provisioner}` };
  if (trust === undefined) return { ...address, SLIPWAY_TLS_MODE: 'insecure' };
  return {
    ...address,
    SLIPWAY_TLS_CERT: join(trust.certificates, 'operator.pem'),
    SLIPWAY_TLS_KEY: join(trust.certificates, 'operator-key.pem'),
    SLIPWAY_TLS_CA: join(trust.certificates, 'ca.pem'),
  };
}

/** Runs a command in this process, as an operator. */
export function operate(
  stack: Stack,
  argv: readonly string[],
  options: SlipwayOptions = {},
): Promise<SlipwayResult> {
  return slipway(argv, { ...options, env: operatorEnvironment(stack) });
}

export async function fleetOf(stack: Stack, ...filters: readonly string[]): Promise<FleetJson> {
  const { code, out, err } = await operate(stack, ['fleet', '--json', '--timeout', '1m', ...filters]);
  if (code !== 0) throw new Error(err);
  return JSON.parse(out) as FleetJson;
}

/** Waits until at least `nodes` records are confirmed. */
export async function untilConfirmed(stack: Stack, nodes: number): Promise<void> {
  const isDone = async () =>
    (await fleetOf(stack, '--state', 'confirmed', '--limit', '0')).totals.total >= nodes;
  await until(isDone, { what: `${nodes} nodes confirmed`, timeoutMs: 300_000 });
}
