// Checks the rules of rollouts at each Configure: an update does what its plan said, no node begins after a stop, and no
// more nodes change at once than the batch size.

import { hash, X509Certificate } from 'node:crypto';
import { decodeJwt } from 'jose';
import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.js';
import type { NodePlan } from '../../../../services/provisioner/updates/plan/verdict.js';
import type { Rollout } from '../../../../services/provisioner/updates/rollouts/rollout.js';
import type { Report } from '../../../../shared/agent/reports/report.js';
import type { ConfigureRequest } from '../../../../shared/gen/slipway/node/v1/node.js';
import type { SimulatedNode } from '../../simulation/node.js';
import type { Simulation } from '../../simulation/simulation.js';
import { namesOf, paths, readDisk, readText } from './disk.js';
import type { NodeMonitor } from './node-monitor.js';
import type { SiteConfiguration, Version } from './site-configuration.js';

interface Planned {
  readonly plan: NodePlan;
  /** More than one if an edit was being loaded. */
  readonly versions: readonly Version[];
  /** The node's files, if the provisioner knew them. */
  readonly disk: string | undefined;
}

export class RolloutMonitor {
  /** The number of updates whose list of changes was compared with the plan's. */
  compared = 0;
  /** The most nodes that have changed at once in one rollout. */
  widest = 0;
  readonly #site: SiteConfiguration;
  readonly #monitors: ReadonlyMap<string, NodeMonitor>;
  readonly #simulation: () => Simulation;
  readonly #plans = new Map<string, Planned>();
  /** By run. A node is changing from its first Configure until its result. */
  readonly #runs = new Map<
    string,
    { rollout: string; identity: string; isChanging?: boolean; store?: object }
  >();
  readonly #reports = new Map<string, { digest: string | undefined; disk: string }>();

  constructor(
    site: SiteConfiguration,
    monitors: ReadonlyMap<string, NodeMonitor>,
    simulation: () => Simulation,
  ) {
    this.#site = site;
    this.#monitors = monitors;
    this.#simulation = simulation;
  }

  /** Returns the function that takes the plan and its rollout. */
  beforePlan(): (rollout: string, plans: readonly NodePlan[]) => void {
    const { loaded } = this.#site;
    const disks = new Map(
      [...this.#monitors].map(([identity, { node }]) => [identity, this.#knownDisk(node)]),
    );
    return (rollout, plans) => {
      for (const plan of plans) {
        const versions = this.#site.versions
          .slice(loaded)
          .map((each) => this.#site.grant(plan.identity, each));
        this.#plans.set(`${rollout} ${plan.identity}`, { plan, versions, disk: disks.get(plan.identity) });
      }
    };
  }

  onReport({ identity, checkIn }: Report): void {
    const { node } = this.#monitors.get(identity) ?? {};
    const digest = checkIn?.installationDigest;
    if (node && digest !== this.#reports.get(identity)?.digest)
      this.#reports.set(identity, { digest, disk: filesOf(node) });
  }

  onEvent(event: ProvisioningEvent): void {
    if (event.type === 'UPDATE_STARTED' && event.rollout)
      this.#runs.set(event.runId, { rollout: event.rollout, identity: event.identity });
    const hasEnded =
      event.type === 'UPDATE_CONFIRMED' ||
      event.type === 'UPDATE_FAILED' ||
      (event.type === 'UPDATE_FINISHED' && event.state !== 'SENT');
    const run = hasEnded && this.#runs.get(event.runId);
    if (run !== false && run?.isChanging) run.isChanging = false;
  }

  onConfigure(identity: string, runId: string, request: ConfigureRequest): void {
    const { keyedStore, storage } = this.#simulation();
    const [run, monitor] = [this.#runs.get(runId), this.#monitors.get(identity)];
    if (run === undefined || monitor === undefined) return;
    const planned = this.#plans.get(`${run.rollout} ${identity}`);
    for (const problem of planned ? this.#differences(planned, monitor.node, request) : [])
      monitor.violations.add(`not planned: ${problem}`);
    if (run.isChanging !== undefined) return;

    const row = keyedStore
      .contents()
      .rows.find(({ space, key }) => space === 'rollouts' && key === run.rollout);
    const { state, stop, storeId, batchSize }: Rollout = JSON.parse(row?.value ?? '{}');
    if (state !== 'RUNNING' || stop)
      monitor.violations.add(`began in a rollout that is ${state}: ${stop?.reason}`);
    if (storeId !== storage?.logId) monitor.violations.add('began in a restored rollout');
    Object.assign(run, { isChanging: true, store: keyedStore });
    // A restored store does not know the nodes that began after its backup.
    const changing = [...this.#runs.values()].filter(
      ({ rollout, store, isChanging }) => rollout === run.rollout && store === keyedStore && isChanging,
    );
    this.widest = Math.max(this.widest, changing.length);
    if (changing.length > batchSize)
      monitor.violations.add(`more than ${batchSize} at once: ${changing.map((each) => each.identity)}`);
  }

  #differences(
    { plan, versions, disk }: Planned,
    node: SimulatedNode,
    { files, serverJwt }: ConfigureRequest,
  ): string[] {
    if (plan.result === 'UNKNOWN' && !this.#site.profiles) return [];
    const file = (suffix: string) =>
      files?.items.find(({ path }) => path.endsWith(suffix))?.content.toString();
    const claimsOf = (jwt = '') => String(decodeJwt(jwt.trim()).collectives);
    const [motd, certificate] = [file('/etc/motd'), file('/cert.pem')];
    const names = certificate && namesOf(new X509Certificate(certificate)).join();
    const isPlanned = (each: Version) =>
      each.motd === motd &&
      each.collective === claimsOf(serverJwt) &&
      (!names || names === each.names.join());
    if (!versions.some(isPlanned)) return [`the content ${motd}, ${names}, ${claimsOf(serverJwt)}`];
    if (plan.result !== 'CHANGED' || disk === undefined || disk !== this.#knownDisk(node)) return [];

    this.compared += 1;
    const effects = {
      '(SSH host certificate)': file('-cert.pub') !== undefined,
      '(TLS certificate)': certificate !== undefined,
      '(server token claims)': claimsOf(serverJwt) !== claimsOf(readText(node, paths.token)),
      '/etc/issue': file('/etc/issue') !== readText(node, paths.issue),
      '/etc/motd': motd !== readText(node, paths.motd),
    };
    const { added = [], changed = [], modifiedPaths = [] } = plan;
    const isListed = (path: string) =>
      [...added, ...changed, ...modifiedPaths].some((each) => each.endsWith(path));
    return Object.entries(effects).flatMap(([path, changes]) =>
      changes === isListed(path) ? [] : `${path} ${changes ? 'changes' : 'stays'}`,
    );
  }

  /** Returns undefined if the record lags behind the disk, or if the passing of time alone can change the plan. */
  #knownDisk(node: SimulatedNode): string | undefined {
    const { provisioner, clock, clockOffsetMs } = this.#simulation();
    const { digest, disk } = this.#reports.get(node.identity) ?? {};
    if (digest === undefined || provisioner?.records.get(node.identity)?.installation?.digest !== digest)
      return undefined;
    const isSound = clockOffsetMs === 0 && readDisk(node, this.#site, clock.now()).problems.length === 0;
    return isSound && disk === filesOf(node) ? disk : undefined;
  }
}

function filesOf(node: SimulatedNode): string {
  const installed = [...node.files.snapshot()].filter(([path]) => !path.includes('/state/'));
  return hash(
    'sha256',
    installed
      .flatMap(([path, file]) => (file ? `${path} ${file.content}` : []))
      .sort()
      .join(),
  );
}
