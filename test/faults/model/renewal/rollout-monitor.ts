// Checks the rules of rollouts at each Configure: an update does what its plan said, no node begins after a stop, and no
// more nodes change at once than the batch size.

import { decodeJwt } from 'jose';
import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.ts';
import type { NodePlan } from '../../../../services/provisioner/updates/plan/verdict.ts';
import { absentPositions, type Rollout } from '../../../../services/provisioner/updates/rollouts/rollout.ts';
import type { Report } from '../../../../shared/agent/reports/report.ts';
import type { ConfigureRequest } from '../../../../shared/gen/slipway/node/v1/node.ts';
import type { SimulatedNode } from '../../simulation/node.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { digestOfFiles, parseCertificate, readDisk } from './disk.ts';
import type { NodeMonitor } from './node-monitor.ts';
import { paths, proxyCertificates } from './paths.ts';
import type { SiteConfiguration, Version } from './site-configuration.ts';
import type { Situation } from './situations.ts';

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
  readonly #reached: Set<Situation>;
  /** Each rollout as it was last written, and the nodes that it has found absent. */
  readonly #stored = new Map<string, { rollout: Rollout; absent: ReadonlySet<string> }>();
  /** Each rollout's nodes, by position. */
  readonly #selections = new Map<string, readonly string[]>();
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
    reached: Set<Situation>,
    simulation: () => Simulation,
  ) {
    this.#reached = reached;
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
      this.#selections.set(
        rollout,
        plans.map(({ identity }) => identity),
      );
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
      this.#reports.set(identity, { digest, disk: digestOfFiles(this.#site.diskOf(node.identity)) });
  }

  onStored(rollout: Rollout): void {
    const { id, state, stop, driver, open, recent } = rollout;
    const before = this.#stored.get(id);
    const nowAbsent = absentPositions(rollout).flatMap(
      (position) => this.#selections.get(id)?.[position] ?? [],
    );
    const absent = new Set([...(before?.absent ?? []), ...nowAbsent]);
    this.#stored.set(id, { rollout, absent });
    // Each simulated node has its own profile, so a failure after a success is often that of a first node.
    const isLaterFirstNode = stop?.reason === 'FIRST_NODE_FAILED' && rollout.counts.SUCCEEDED > 0;
    if (stop?.reason === 'MAX_FAILURES' || (isLaterFirstNode && rollout.failures >= rollout.maxFailures))
      this.#reached.add('a rollout stops at its limit on failures');
    if (state === 'RUNNING' && stop && open.length > 0)
      this.#reached.add('a stopping rollout waits for a node that has begun');
    const hasNewDriver = before?.rollout.state === 'RUNNING' && before.rollout.driver !== driver;
    if (hasNewDriver && this.#memberOf(before.rollout.driver) !== this.#memberOf(driver))
      this.#reached.add('a member takes over a rollout');
    for (const { node } of recent) {
      if (node === undefined || !absent.has(node.identity)) continue;
      if (node.result === 'SUCCEEDED') this.#reached.add('an absent node receives its update');
      if (node.reason === 'PLAN_CHANGED') this.#reached.add('an absent node returns to changed content');
    }
  }

  #memberOf(instance: string): string | undefined {
    return this.#simulation().provisioners.find(({ membership }) => membership?.self.instance === instance)
      ?.name;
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

    const stored = keyedStore.peek('rollouts', run.rollout) ?? {};
    const { state, stop, storeId, batchSize, failures, maxFailures } = stored as Rollout;
    if (failures >= maxFailures) monitor.violations.add(`began after ${failures} of ${maxFailures} failures`);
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
    { files, namedKeys, serverJwt }: ConfigureRequest,
  ): string[] {
    if (plan.result === 'UNKNOWN' && !this.#site.profiles) return [];
    const sent = [...(files?.items ?? []), ...(namedKeys?.items ?? [])];
    const file = (suffix: string) => sent.find(({ path }) => path.endsWith(suffix))?.content.toString();
    const claimsOf = (jwt = '') => String(decodeJwt(jwt.trim()).collectives);
    const [motd, certificate] = [file('/etc/motd'), file('/cert.pem')];
    const names = certificate && parseCertificate(certificate).names.join();
    const isPlanned = (each: Version) =>
      each.motd === motd &&
      each.password === file(paths.password) &&
      each.collective === claimsOf(serverJwt) &&
      (!names || names === each.names.join());
    if (!versions.some(isPlanned)) return [`the content ${motd}, ${names}, ${claimsOf(serverJwt)}`];
    if (plan.result !== 'CHANGED' || disk === undefined || disk !== this.#knownDisk(node)) return [];

    this.compared += 1;
    const installed = this.#site.diskOf(node.identity);
    const effects = {
      ...Object.fromEntries(proxyCertificates.map((path) => [`${path})`, file(path) !== undefined])),
      [paths.password]: file(paths.password) !== installed.read(paths.password),
      '(SSH host certificate)': file('-cert.pub') !== undefined,
      '(TLS certificate)': certificate !== undefined,
      '(server token claims)': claimsOf(serverJwt) !== claimsOf(installed.read(paths.token)),
      '/etc/issue': file('/etc/issue') !== installed.read(paths.issue),
      '/etc/motd': motd !== installed.read(paths.motd),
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
    const { clock, clockOffsetMs } = this.#simulation();
    const provisioner = this.#simulation().ownerOf(node.identity);
    const { digest, disk } = this.#reports.get(node.identity) ?? {};
    if (digest === undefined || provisioner?.records.get(node.identity)?.installation?.digest !== digest)
      return undefined;
    const isSound = clockOffsetMs === 0 && readDisk(node, this.#site, clock.now()).problems.length === 0;
    return isSound && disk === digestOfFiles(this.#site.diskOf(node.identity)) ? disk : undefined;
  }
}
