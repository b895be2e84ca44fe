// One simulated provisioner process: the production wiring with a simulated network, helper and storage.

import { randomUUID } from 'node:crypto';
import { type ProvisionerConfig, provisionerSchema } from '../../../services/provisioner/config.js';
import { defaultDenyPatterns, parseDenyList } from '../../../services/provisioner/enrolment/deny-list.js';
import type { OperatorPause } from '../../../services/provisioner/fleet/pause.js';
import type { EventSink } from '../../../services/provisioner/model/event.js';
import type { Overview } from '../../../services/provisioner/status/overview.js';
import type { PauseStore } from '../../../services/provisioner/store/pause-store.js';
import type { Trust } from '../../../services/provisioner/trust.js';
import { createProvisioner, type Provisioner } from '../../../services/provisioner/wiring.js';
import type { Random } from '../../../shared/async/random.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { Metrics } from '../../../shared/telemetry/metrics.js';
import type { FakeClock } from '../../support/fakes/fake-clock.js';
import type { WorldDiscovery } from './discovery.js';
import type { Faults } from './faults.js';
import { worldHelper } from './helper.js';
import { Life, type RealWork } from './life.js';
import { worldSigning } from './signing.js';
import type { Decide, Site } from './site.js';
import { connectDiscovery } from './watching.js';
import type { Wire } from './wire.js';

/** The production defaults, plus the settings that have none. */
export const defaultSettings = provisionerSchema.parse({
  discovery: 'discovery:7412',
  helper: 'helper',
  tls: { mode: 'insecure' },
  upgrades_repository: 'https://releases.example.net/',
  // The default depends on the number of cores, which would make results differ between machines.
  helper_concurrency: 8,
});

export interface WorldProvisionerOptions {
  readonly clock: FakeClock;
  readonly random: Random;
  readonly config: ProvisionerConfig;
  readonly site: Site;
  readonly decide: Decide;
  readonly wire: Wire;
  readonly faults: Faults;
  readonly work: RealWork;
  readonly discovery: () => WorldDiscovery | undefined;
  readonly pauseStore: PauseStore;
  readonly events: EventSink;
  readonly log: Logger;
}

export class WorldProvisioner {
  readonly life = new Life();
  readonly pause: OperatorPause;
  readonly overview: Overview;
  readonly #provisioner: Provisioner;

  constructor(options: WorldProvisionerOptions) {
    const { config, random, site, decide, wire, faults, work, pauseStore, log } = options;
    const { life } = this;
    const clock = life.clock(options.clock);
    const instance = randomUUID();
    const verifier = site.keys.verifier();
    const trust: Trust = {
      tls: undefined,
      tokens: () => config.tokens,
      enrolment: {
        tokens: { verify: (token, now) => life.during(() => work.count(verifier.verify(token, now))) },
        denyList: parseDenyList(defaultDenyPatterns),
        signing: worldSigning({ clock, life, work, faults, issuer: site.issuer }),
        serverJwtValidityMs: config.server_jwt_validity,
      },
      signing: undefined,
      close: () => {},
    };
    this.#provisioner = createProvisioner(
      config,
      {
        instance,
        env: {},
        log,
        metrics: new Metrics({ site: config.site, service: 'provisioner', processMetrics: false }),
        trust,
        // Events go to the test and are not stored, so a restarted provisioner knows no earlier run.
        eventLog: {
          publish: (event) => {
            if (!life.isOver) options.events.publish(event);
          },
          status: { logId: '', first: 0, last: 0, uncommittedBytes: 0, failing: false, error: '', lost: 0 },
          newest: () => [],
        },
        subscribers: () => 0,
        onReadinessChange: () => {},
      },
      {
        clock,
        random,
        dial: wire.dialFrom({ life, site: config.site, provisioner: instance }),
        helperRunner: worldHelper({ clock, life, work, faults, timeoutMs: config.helper_timeout, decide }),
        pauseStore,
        connectDiscovery: connectDiscovery(life, options.discovery),
      },
    );
    this.pause = this.#provisioner.pause;
    this.overview = this.#provisioner.overview;
  }

  async start(): Promise<void> {
    await this.pause.restore();
    this.#provisioner.start();
  }

  /** Simulates SIGTERM: gives active runs `graceMs` to finish, then exits. */
  async stop(graceMs: number): Promise<void> {
    await this.#provisioner.stopRuns(graceMs);
    await this.#provisioner.close();
    this.life.end();
  }
}
