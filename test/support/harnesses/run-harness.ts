// A test fixture that runs the provisioning steps against a fake node, a fake helper and a fake clock.

import { randomBytes } from 'node:crypto';
import { defaultDenyPatterns, parseDenyList } from '../../../services/provisioner/content/csr/deny-list.ts';
import { Confirmations } from '../../../services/provisioner/cycle/confirmations.ts';
import { Breaker } from '../../../services/provisioner/cycle/queue/breaker.ts';
import { Fences } from '../../../services/provisioner/cycle/run/fences.ts';
import type {
  RunInProgress,
  RunResult,
  RunTask,
  StartRun,
} from '../../../services/provisioner/cycle/run/run.ts';
import type {
  Enrolment,
  ReplyObserver,
  RunFeatures,
  UpgradeSettings,
} from '../../../services/provisioner/cycle/run/run-context.ts';
import { createRunner } from '../../../services/provisioner/cycle/run/runner.ts';
import type { SightedNode } from '../../../services/provisioner/model/node-event.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { FakeClock, settle } from '../fakes/fake-clock.ts';
import { FakeHelper } from '../fakes/fake-helper.ts';
import { FakeNode, type FakeRpc } from '../fakes/fake-node-agent.ts';
import { RecordingSink } from '../fakes/recording-sink.ts';

const defaultSettings = {
  identifyTimeoutMs: 2_000,
  rpcTimeoutMs: 10_000,
  runTimeoutMs: 600_000,
  restartSplayMs: 1_000,
  upgrades: { repository: 'https://repo.example.net/', optional: false, timeoutMs: 120_000 },
  features: { jwt: false, ed25519: false, pki: false, upgrades: false },
};

const intervalMs = 60_000;

export interface RunHarnessOptions {
  readonly tokens?: readonly string[];
  readonly runTimeoutMs?: number;
  /** The number of consecutive helper failures that opens the breaker. Default 20. */
  readonly breakerLimit?: number;
  readonly features?: Partial<RunFeatures>;
  readonly upgrades?: Partial<UpgradeSettings>;
  readonly enrolment?: Partial<Enrolment>;
  readonly hasLease?: () => boolean;
  readonly ignoredUpgrades?: ReplyObserver;
}

export class RunHarness {
  readonly clock = new FakeClock();
  readonly node = new FakeNode(this.clock);
  readonly helper = new FakeHelper();
  readonly sink = new RecordingSink();
  readonly breaker: Breaker;
  readonly warnings: string[] = [];
  readonly infos: string[] = [];
  readonly faults: unknown[] = [];
  readonly confirmations = new Confirmations({
    signal: new AbortController().signal,
    clock: this.clock,
    events: this.sink,
    pollConfirmation: async () => undefined,
    timeoutMs: () => 120_000,
  });
  readonly startRun: StartRun;
  #working = 0;

  constructor(options: RunHarnessOptions = {}) {
    const { clock, sink } = this;
    // 0.5 is the midpoint, so there is no jitter.
    const random = () => 0.5;
    this.breaker = new Breaker({ limit: options.breakerLimit ?? 20, clock, random, events: sink });
    this.startRun = createRunner({
      dial: this.node.dial,
      helper: this.helper,
      breaker: this.breaker,
      events: sink,
      clock,
      random,
      newNonce: () => randomBytes(32),
      log: {
        ...silentLogger(),
        info: (_fields: object, message: string) => this.infos.push(message),
        warn: (_fields: object, message: string) => this.warnings.push(message),
        error: (fields: object) => this.faults.push(Object(fields).err),
      },
      intervalMs: () => intervalMs,
      hasLease: options.hasLease ?? (() => true),
      ignoredUpgrades: options.ignoredUpgrades,
      fences: new Fences(this.clock),
      newRunId,
      confirmations: this.confirmations,
      tokens: () => (options.tokens ?? ['s3cret']).map((token) => new Secret(token)),
      settings: {
        ...defaultSettings,
        runTimeoutMs: options.runTimeoutMs ?? defaultSettings.runTimeoutMs,
        features: { ...defaultSettings.features, ...options.features },
        upgrades: { ...defaultSettings.upgrades, ...options.upgrades },
      },
      enrolment: {
        denyList: parseDenyList(defaultDenyPatterns),
        serverJwtValidityMs: 365 * 24 * 3_600_000,
        ...this.#trackPending(options.enrolment),
      },
    });
  }

  /** Counts pending sign and verify operations. They take real time, so the fake clock must wait for them. */
  #trackPending({ tokens, signing, ...others }: Partial<Enrolment> = {}): Partial<Enrolment> {
    const counted = async <T>(work: Promise<T>): Promise<T> => {
      this.#working += 1;
      return await work.finally(() => {
        this.#working -= 1;
      });
    };
    return {
      ...others,
      ...(tokens && { tokens: { verify: (token, now) => counted(tokens.verify(token, now)) } }),
      ...(signing && {
        signing: {
          current: async () => {
            const state = await signing.current();
            if (state.kind === 'UNUSABLE') return state;
            const { expiresAt, mint } = state.issuer;
            return { ...state, issuer: { expiresAt, mint: (claims, now) => counted(mint(claims, now)) } };
          },
        },
      }),
    };
  }

  /** The node's current sighting. */
  get sighted(): SightedNode {
    return {
      identity: this.node.identity,
      bootId: this.node.bootId,
      address: '192.0.2.1:7430',
      certificateSha256: '',
      source: 'REPORTED',
      discovery: 'discovery:7412',
      epoch: 'e1',
    };
  }

  start(task: Partial<RunTask> = {}): RunInProgress {
    return this.startRun({ node: this.sighted, fetched: undefined, ...task });
  }

  /** Starts a run and advances the clock until it finishes. */
  async run(task: Partial<RunTask> = {}): Promise<RunResult> {
    return this.finish(this.start(task));
  }

  async finish(run: RunInProgress): Promise<RunResult> {
    let result: RunResult | undefined;
    void run.finished.then((ended) => {
      result = ended;
    });
    for (let waited = 0; result === undefined; waited += 100) {
      if (waited > 3_600_000) throw new Error('the run did not finish within one simulated hour');
      do await settle();
      while (this.#working > 0 || this.node.working > 0);
      if (result === undefined) await this.clock.advance(100);
    }
    return result;
  }

  /** Like `run`, but calls `action` just before the node handles the first call of `rpc`. */
  async runAnd(rpc: FakeRpc, action: (run: RunInProgress) => void, task: Partial<RunTask> = {}) {
    let called = false;
    this.node.onCall = (call) => {
      if (called || call.rpc !== rpc) return;
      called = true;
      action(run);
    };
    const run = this.start(task);
    return await this.finish(run);
  }

  /** The completed steps, and the failed attempts as `STEP code reason`. */
  get steps(): string[] {
    return this.sink.events.flatMap((event) => {
      if (event.type === 'STEP_COMPLETED') return [event.step];
      if (event.type !== 'STEP_FAILED') return [];
      return [[event.step, event.code, event.reason].filter(Boolean).join(' ')];
    });
  }
}

/** Returns a harness whose node is at 1.0.0 and whose helper requests an upgrade. */
export function upgradeHarness(options: RunHarnessOptions = {}, upgrade = '2.0.0'): RunHarness {
  const harness = new RunHarness({ ...options, features: { upgrades: true, ...options.features } });
  harness.node.inventory = { ...harness.node.inventory, upgradable: true };
  harness.helper.replies({ upgrade });
  return harness;
}
