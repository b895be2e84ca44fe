// Checks the rules that hold at all times: a node receives only what an operator requested or the site granted.

import { decodeJwt } from 'jose';
import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.ts';
import type { Report } from '../../../../shared/agent/reports/report.ts';
import type { ConfigureRequest } from '../../../../shared/gen/slipway/node/v1/node.ts';
import type { DirectoryDisk } from '../../simulation/directory-disk.ts';
import type { SimulatedNode } from '../../simulation/node.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { localEdit, parseCertificate, readCertificate } from './disk.ts';
import { certificatePaths, paths } from './paths.ts';
import { minuteMs, type SiteConfiguration, secretPrefix, type Version } from './site-configuration.ts';
import type { Situation } from './situations.ts';
import { firewallFailure, type Workload } from './workload.ts';

/** An ephemeral name may be forgotten after this much silence. */
export const ephemeralMs = 30 * minuteMs;

/** After this share of a certificate's lifetime, nothing may hold back its renewal. */
const overdueShare = 3 / 4;

interface Run {
  readonly isRequested: boolean;
  readonly firstVersion: number;
  /** The member that started it. */
  readonly member: string | undefined;
  /** The versions that the run may have evaluated. Empty until it delivers one. */
  grants: readonly Version[];
}

/** The deliveries that the store can know of. A backup includes them. */
export interface KnownDeliveries {
  readonly deliveries: readonly Run[];
  readonly sent: number;
  readonly mayLackDelivery: boolean;
}

export interface NodeMonitorOptions {
  readonly workload: Workload;
  readonly isEphemeral: boolean;
  readonly site: SiteConfiguration;
  readonly simulation: Simulation;
  readonly reached: Set<Situation>;
}

export class NodeMonitor {
  readonly node: SimulatedNode;
  readonly disk: DirectoryDisk;
  readonly workload: Workload;
  readonly violations = new Set<string>();
  /** True after a revert or a restore. */
  mayBeUnknown = false;
  /** True from an operator's request until the node leaves provisioning mode. Snapshots include it. */
  mayProvision = true;
  #wasProvisioning = false;
  #wasForgotten = false;
  /** Monotonic milliseconds. */
  #reportedAt = 0;
  /** The runs that may be the last delivery, as far as the store can know. */
  #deliveries: readonly Run[] = [];
  /** The number of Configure calls that an operator or a provisioning caused. */
  #sent = 0;
  /** Confirming an earlier run does not bring back a delivery that the restore has lost. */
  #sentBeforeRestore = 0;
  /** True from a restore that has lost a delivery until the next confirmed one. */
  #mayLackDelivery = false;
  readonly #options: NodeMonitorOptions;
  readonly #runs = new Map<string, Run>();
  /** The versions that an update or a provisioning may have delivered. */
  readonly #requested: Version[] = [];

  constructor(node: SimulatedNode, options: NodeMonitorOptions) {
    this.node = node;
    this.disk = options.site.diskOf(node.identity);
    this.workload = options.workload;
    this.#options = options;
  }

  /** True if the site has forgotten the node's ephemeral name, and has not bound it again. */
  get isForgotten(): boolean {
    return this.#wasForgotten && !this.#options.simulation.keyedStore.peek('bindings', this.node.identity);
  }

  get known(): KnownDeliveries {
    return { deliveries: this.#deliveries, sent: this.#sent, mayLackDelivery: this.#mayLackDelivery };
  }

  allowProvisioning(): void {
    this.mayProvision = true;
    this.#wasProvisioning = false;
  }

  onRevert(mayProvision: boolean): void {
    this.mayProvision ||= mayProvision;
    this.#wasProvisioning = false;
    this.mayBeUnknown = true;
  }

  onRestore(known: KnownDeliveries): void {
    this.#deliveries = known.deliveries;
    this.#sentBeforeRestore = this.#sent;
    this.#mayLackDelivery = known.mayLackDelivery || known.sent !== this.#sent;
    this.mayBeUnknown = true;
    if (this.isForgotten) this.allowProvisioning();
  }

  onEvent(event: ProvisioningEvent): void {
    const { reached } = this.#options;
    if (event.type === 'RUN_STARTED') this.#onStart(event.runId, true);
    if (event.type === 'UPDATE_STARTED') this.#onStart(event.runId, event.by === 'operator');
    if (event.type === 'NODE_CONFIRMED' || event.type === 'UPDATE_CONFIRMED') this.#onConfirmed(event.runId);
    if (event.type === 'BINDING_CHANGED' && event.change === 'FORGOTTEN') this.#onForgotten();

    if (event.type === 'NODE_CONFIRMED' && this.#wasForgotten)
      reached.add('an ephemeral node returns after it was forgotten');
    if (event.type === 'UPDATE_FINISHED' && event.renewal && event.reason === 'NODE_REFUSED')
      reached.add('a renewal is refused');
    if (event.type === 'UPDATE_FAILED' && event.message.includes(firewallFailure))
      reached.add('an update cuts a node off');
    if (event.type === 'UPDATE_CONFIRMED' && this.#hasMoved(event.runId))
      reached.add('a member takes over a node during its update');
  }

  onConfigure(runId: string, request: ConfigureRequest, isRetired: boolean): void {
    const { site } = this.#options;
    const { identity } = this.node;
    const run = this.#runs.get(runId);
    if (run === undefined) {
      this.violations.add('unrequested run: Configure without a start event');
      return;
    }
    const isFirstCall = run.grants.length === 0;
    if (isRetired && isFirstCall) this.violations.add('delivery after retirement');
    // A slow update can arrive after a provisioning that started later.
    if (run.isRequested && isFirstCall)
      this.#deliveries = [...this.#deliveries.filter((each) => each !== run), run];
    const accepting = site.versions.slice(run.firstVersion).filter(({ refused }) => refused !== identity);
    if (accepting.length === 0) this.violations.add('delivery to a refused node');
    run.grants = accepting.map((each) => site.grant(identity, each));
    if (run.isRequested) {
      this.#sent += 1;
      this.#requested.push(...run.grants);
    }
    // A restored store can resume a renewal that started before the restore.
    if (this.#mayLackDelivery && !this.#deliveries.includes(run))
      this.#deliveries = [...this.#deliveries, run];
    const blocks = request.files?.items.some(({ path }) => path.endsWith(paths.firewall));
    if (blocks && this.node.phase === 'PROVISIONING') this.workload.hasOtherRoute = true;
    this.#checkContent(run, request);
  }

  /** Checks the mode and the disk. Every boot sends a report. */
  onReport({ activationFailure }: Report): void {
    const { phase } = this.node;
    this.#reportedAt = this.#options.simulation.clock.monotonic();
    if (activationFailure?.message.includes(secretPrefix)) this.violations.add('the secret is in a report');
    if (this.workload.isCutOff) this.violations.add('the node kept an update that cuts it off');
    if (phase === 'PROVISIONING') {
      if (!this.mayProvision) this.violations.add('unrequested provisioning mode');
      this.#wasProvisioning = true;
    } else if (phase === 'CONFIGURED' && this.#wasProvisioning) {
      this.#wasProvisioning = false;
      this.mayProvision = false;
    }
    const motd = this.disk.read(paths.motd)?.replaceAll(localEdit, '');
    const password = this.disk.read(paths.password);
    if (
      !this.#requested.some((each) => each.motd === motd && each.password === password) &&
      motd !== undefined
    )
      this.violations.add(`unrequested files: ${motd}, ${password}`);
  }

  get #owner(): string | undefined {
    return this.#options.simulation.ownerOf(this.node.identity)?.name;
  }

  #hasMoved(runId: string): boolean {
    const run = this.#runs.get(runId);
    return run?.isRequested === true && this.#owner !== undefined && this.#owner !== run.member;
  }

  #onStart(runId: string, isRequested: boolean): void {
    const run = { isRequested, firstVersion: this.#options.site.loaded, member: this.#owner, grants: [] };
    this.#runs.set(runId, run);
    // If the delivery is lost, a renewal delivers the profile's current grant.
    if (isRequested || this.#mayLackDelivery) this.#deliveries = [...this.#deliveries, run];
  }

  #onConfirmed(runId: string): void {
    const run = this.#runs.get(runId);
    if (!run?.isRequested || !this.#deliveries.includes(run)) return;
    this.#deliveries = this.#deliveries.slice(this.#deliveries.indexOf(run));
    const isLatest = run === [...this.#runs.values()].findLast((each) => each.isRequested);
    if (isLatest && this.#sent > this.#sentBeforeRestore) this.#mayLackDelivery = false;
  }

  #onForgotten(): void {
    const { isEphemeral, simulation } = this.#options;
    if (!isEphemeral) this.violations.add('a permanent name was forgotten');
    const silenceMs = simulation.clock.monotonic() - this.#reportedAt;
    if (silenceMs < ephemeralMs) this.violations.add(`forgotten after ${silenceMs} ms of silence`);
    this.#wasForgotten = true;
    this.allowProvisioning();
  }

  #checkContent(run: Run, { files, namedKeys, serverJwt }: ConfigureRequest): void {
    const grants = run.isRequested ? run.grants : this.#deliveries.flatMap((each) => each.grants);
    for (const { path, content } of [...(files?.items ?? []), ...(namedKeys?.items ?? [])]) {
      if (!run.isRequested && !/\.(pem|pub)$/.test(path)) this.violations.add(`unrequested file: ${path}`);
      const certificatePath = certificatePaths.find((each) => path.endsWith(each));
      if (certificatePath === undefined) continue;
      const { names } = parseCertificate(content.toString());
      if (!grants.some((grant) => names.every((name) => grant.names.includes(name))))
        this.violations.add(`names not granted: ${names}`);
      if (!run.isRequested) this.#checkRenewedNames(certificatePath, names);
    }
    if (serverJwt === '') return;
    const { collectives } = decodeJwt(serverJwt);
    if (!grants.some(({ collective }) => collective === String(collectives)))
      this.violations.add(`claims not granted: ${collectives}`);
  }

  /** A restored site may have old names, so a usable certificate keeps its own until the site is open or it is overdue. */
  #checkRenewedNames(path: string, names: readonly string[]): void {
    const { site, simulation, reached } = this.#options;
    if (!site.isClosed) return;
    const installed = readCertificate(this.disk, path);
    if (!installed?.hasKey || installed.names.join() === names.join()) return;
    const now = simulation.clock.now() + simulation.clockOffsetMs;
    const used = (now - installed.from) / (installed.to - installed.from);
    if (used < 0 || used >= 1) return;
    reached.add('a closed site has other names for a due certificate');
    if (used < overdueShare)
      this.violations.add(`a closed site changed the names of ${path} from ${installed.names} to ${names}`);
  }
}
