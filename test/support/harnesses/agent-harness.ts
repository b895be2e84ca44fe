// A test fixture that boots an agent on a fake disk and a fake clock, and builds calls to it.

import { randomBytes } from 'node:crypto';
import { MockPlatform } from '../../../services/mock-node/platform/mock-platform.ts';
import { Agent } from '../../../shared/agent/core/agent.ts';
import type { AgentOptions } from '../../../shared/agent/core/agent-options.ts';
import type { Call, PendingStop } from '../../../shared/agent/core/call.ts';
import type { Configuration } from '../../../shared/agent/core/configuration.ts';
import { newCsr } from '../../../shared/agent/core/own-keys.ts';
import { RefusedError } from '../../../shared/agent/core/refusal.ts';
import { NodeStore } from '../../../shared/agent/state/node-store.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import {
  type Identity,
  newBootId,
  newRunId,
  parseIdentity,
  type RunId,
} from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { agentConfiguration } from '../agent-configurations.ts';
import { CrashingFiles } from '../fakes/crashing-files.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { type NodeOnDisk, readNodeState } from '../node-state/read-node-state.ts';

export interface Run {
  readonly runId: RunId;
  readonly fence: bigint;
}

export class AgentHarness {
  readonly identity = parseIdentity('web-1') as Identity;
  readonly directory = '/nodes/web-1';
  readonly clock = new FakeClock();
  readonly files = new CrashingFiles();
  readonly platform = this.#newPlatform(true);
  /** The stops that were accepted, across all boots. */
  readonly stops: PendingStop[] = [];
  readonly upgrades = { accepted: 0, failed: 0 };
  /** The number of configurations that were committed. */
  commits = 0;
  /** The ID of the current boot. */
  bootId = newBootId();
  challenge: Uint8Array = randomBytes(32);
  #fence = 1n;

  /** Starts a boot from the state on disk. */
  async boot(
    secret?: string,
    changes: Partial<AgentOptions> & { upgradable?: boolean } = {},
  ): Promise<Agent> {
    const { identity, directory, files, clock } = this;
    const { provisioningByDefault = false, upgradable = true } = changes;
    const platform = this.#newPlatform(upgradable);
    const store = new NodeStore({ identity, directory, files, disk: new Semaphore(4) });
    const { provisioning } = await store.open(
      () => platform.activate(store, provisioningByDefault),
      () => clock.now(),
    );
    this.bootId = newBootId();
    this.challenge = randomBytes(32);
    return new Agent({
      identity,
      bootId: this.bootId,
      challenge: this.challenge,
      certificateSha256: '',
      version: '1.0',
      platform,
      token: undefined,
      secret: secret === undefined ? undefined : new Secret(secret),
      provisioning,
      provisioningByDefault,
      store,
      newCsr,
      clock,
      random: () => 0.5,
      log: silentLogger(),
      onStopAccepted: (stop) => this.stops.push(stop),
      onUpgradeAccepted: () => {
        this.upgrades.accepted += 1;
      },
      onUpgradeFailed: () => {
        this.upgrades.failed += 1;
      },
      onCommitted: () => {
        this.commits += 1;
      },
      ...changes,
    });
  }

  #newPlatform(upgradable: boolean): MockPlatform {
    const { identity, directory, files, clock } = this;
    return new MockPlatform({ identity, directory, files, upgradable, upgradeTimeMs: 1_000, clock });
  }

  /** Returns a run with a higher fence than all earlier ones. */
  newRun(): Run {
    this.#fence += 1n;
    return { runId: newRunId(), fence: this.#fence };
  }

  /** Returns a call from the run to the current boot. */
  callOf(
    { runId, fence }: Run,
    changes: Partial<Call['caller']> = {},
    signal = new AbortController().signal,
  ): Call {
    const caller = {
      identity: this.identity,
      boot: this.bootId,
      proof: '',
      site: 'default',
      provisioner: 'p1',
      run: runId,
      fence,
      ...changes,
    };
    return { caller, signal };
  }

  onDisk(): Promise<NodeOnDisk> {
    return readNodeState(this.directory, this.files);
  }

  /** Blocks writes to matching paths until the returned function is called. */
  holdWrites(matching: RegExp): () => void {
    let release: () => void = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    this.files.beforeWrite = (path) => (matching.test(path) ? released : Promise.resolve());
    return release;
  }
}

/** Returns a configuration whose digest, settings and policy all contain `version`. */
export function configuration(version: number, more: Record<string, string> = {}): Configuration {
  return agentConfiguration({
    digest: version.toString(16).padStart(64, '0'),
    configurationJson: JSON.stringify({ version: String(version), ...more }),
    actionPolicies: new Map([['a.policy', `policy ${version}`]]),
  });
}

/** Returns `done` if the call succeeds, otherwise its refusal reason or error text. */
export async function reasonOf(call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => 'done',
    (error) => (error instanceof RefusedError ? error.reason : String(error)),
  );
}
