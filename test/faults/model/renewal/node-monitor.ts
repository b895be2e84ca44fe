// Checks the rules that hold at all times: a node receives only what an operator requested or the site granted.

import { X509Certificate } from 'node:crypto';
import { decodeJwt } from 'jose';
import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.js';
import type { ConfigureRequest } from '../../../../shared/gen/slipway/node/v1/node.js';
import type { SimulatedNode } from '../../simulation/node.js';
import { localEdit, namesOf, paths, readText } from './disk.js';
import type { SiteConfiguration, Version } from './site-configuration.js';

interface Run {
  readonly isRequested: boolean;
  readonly firstVersion: number;
  /** The versions that the run may have evaluated. Empty until it delivers one. */
  grants: readonly Version[];
}

export class NodeMonitor {
  readonly node: SimulatedNode;
  readonly violations = new Set<string>();
  /** The runs that may be the last delivery, as far as the store can know. Backups include them. */
  deliveries: readonly Run[] = [];
  /** The number of Configure calls that an operator or a provisioning caused. */
  sent = 0;
  /** Confirming an earlier run does not bring back a delivery that the restore has lost. */
  sentBeforeRestore = 0;
  /** True from a restore that has lost a delivery until the next confirmed one. */
  mayLackDelivery = false;
  /** True after a revert or a restore. */
  mayBeUnknown = false;
  /** True from an operator's request until the node leaves provisioning mode. Snapshots include it. */
  mayProvision = true;
  wasProvisioning = false;
  readonly #site: SiteConfiguration;
  readonly #runs = new Map<string, Run>();
  readonly #requestedContents = new Set<string>();

  constructor(node: SimulatedNode, site: SiteConfiguration) {
    this.node = node;
    this.#site = site;
  }

  onEvent(event: ProvisioningEvent): void {
    if (event.type === 'RUN_STARTED' || event.type === 'UPDATE_STARTED') {
      const isRequested = event.type === 'RUN_STARTED' || event.by === 'operator';
      const run = { isRequested, firstVersion: this.#site.loaded, grants: [] };
      this.#runs.set(event.runId, run);
      // If the delivery is lost, a renewal delivers the profile's current grant.
      if (isRequested || this.mayLackDelivery) this.deliveries = [...this.deliveries, run];
    } else if (event.type === 'NODE_CONFIRMED' || event.type === 'UPDATE_CONFIRMED') {
      const run = this.#runs.get(event.runId);
      if (run?.isRequested && this.deliveries.includes(run)) {
        this.deliveries = this.deliveries.slice(this.deliveries.indexOf(run));
        if (
          this.sent > this.sentBeforeRestore &&
          run === [...this.#runs.values()].findLast((each) => each.isRequested)
        )
          this.mayLackDelivery = false;
      }
    }
  }

  onConfigure(runId: string, { files, serverJwt }: ConfigureRequest, isRetired: boolean): void {
    const run = this.#runs.get(runId);
    if (run === undefined) {
      this.violations.add('unrequested run: Configure without a start event');
      return;
    }
    if (isRetired && run.grants.length === 0) this.violations.add('delivery after retirement');
    // A slow update can arrive after a provisioning that started later.
    if (run.isRequested && run.grants.length === 0)
      this.deliveries = [...this.deliveries.filter((each) => each !== run), run];
    run.grants = this.#site.versions
      .slice(run.firstVersion)
      .map((each) => this.#site.grant(this.node.identity, each));
    if (run.isRequested) this.sent += 1;
    if (run.isRequested) for (const { motd } of run.grants) this.#requestedContents.add(motd);
    // A restored store can resume a renewal that started before the restore.
    if (this.mayLackDelivery && !this.deliveries.includes(run)) this.deliveries = [...this.deliveries, run];
    const grants = run.isRequested ? run.grants : this.deliveries.flatMap((each) => each.grants);
    for (const { path, content } of files?.items ?? []) {
      if (!run.isRequested && !/\.(pem|pub)$/.test(path)) this.violations.add(`unrequested file: ${path}`);
      if (!path.endsWith('/cert.pem')) continue;
      const names = namesOf(new X509Certificate(content));
      if (!grants.some((grant) => names.every((name) => grant.names.includes(name))))
        this.violations.add(`names not granted: ${names}`);
    }
    if (serverJwt === '') return;
    const { collectives } = decodeJwt(serverJwt);
    if (!grants.some(({ collective }) => collective === String(collectives)))
      this.violations.add(`claims not granted: ${collectives}`);
  }

  /** Checks the mode and the disk. Call it for each report, because every boot sends one. */
  inspect(): void {
    const { phase } = this.node;
    if (phase === 'PROVISIONING') {
      if (!this.mayProvision) this.violations.add('unrequested provisioning mode');
      this.wasProvisioning = true;
    } else if (phase === 'CONFIGURED' && this.wasProvisioning) {
      this.wasProvisioning = false;
      this.mayProvision = false;
    }
    const motd = readText(this.node, paths.motd)?.replaceAll(localEdit, '');
    if (motd !== undefined && !this.#requestedContents.has(motd))
      this.violations.add(`unrequested file: ${motd}`);
  }
}
