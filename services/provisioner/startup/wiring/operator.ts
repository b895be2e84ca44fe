// Builds the operator's commands for nodes and names.

import { systemLookup } from '../../../../shared/net/lookup.ts';
import type { Scheduler } from '../../cycle/queue/scheduler.ts';
import { Adoption } from '../../identity/bindings/adoption.ts';
import { BindingCommands } from '../../identity/bindings/commands.ts';
import { EphemeralNames } from '../../identity/bindings/ephemeral-names.ts';
import { Readmission } from '../../identity/bindings/readmission.ts';
import { upgradedFrom } from '../../model/node-past.ts';
import type { Overview } from '../../monitoring/status/overview.ts';
import { ByteBudget } from '../../operator/dry-run/byte-budget.ts';
import { OperatorControl } from '../../operator/operator-control.ts';
import type { Base } from './base.ts';
import type { Runs } from './run.ts';
import type { Network } from './transport.ts';

export function createControl(
  base: Base,
  network: Network,
  runs: Runs,
  scheduler: Scheduler,
  overview: Overview,
): OperatorControl {
  const { config, records, runtime } = base;
  const { clock } = runtime;
  const { tokens, enrolment } = base.trust;
  const { dial, firstContact, networks, timeouts, nodeKeys } = network;
  const { fences, helper, inputs } = runs;
  return new OperatorControl({
    ...runtime,
    ...timeouts,
    operatorRequests: scheduler.requests,
    hostReader: scheduler.hostReader,
    records,
    getHost: (identity) => overview.hosts.of(identity)?.host,
    dial,
    firstContact,
    bindingOf: (identity) => nodeKeys.bindings.get(identity),
    networks,
    lookup: systemLookup,
    tokens,
    fences,
    dryRuns: {
      helper,
      budget: new ByteBudget(),
      inputs,
      storedInput: (identity) => runs.deliveries.lastInput(identity),
      hasRefusedRestart: (identity) =>
        overview.hosts.of(identity)?.runs.some(({ reason }) => reason === 'PROVISIONING_ENABLED') === true,
      upgradedFrom: (identity) => upgradedFrom(records.get(identity), clock.now()),
      features: config.features,
      upgradesRepository: config.upgrades_repository,
      upgradesOptional: config.upgrades_optional,
      serverJwtValidityMs: enrolment.serverJwtValidityMs,
      signing: enrolment.signing,
      certificateGuard: enrolment.certificateGuard,
      issuer: enrolment.issuer,
      clock,
    },
  });
}

/** Builds the operator's commands for names, and the adoption of configured nodes. */
export function createBindingWork(
  { trust, keyedStore, records, runtime, runsRuntime }: Base,
  { nodeKeys, dial, timeouts, refusals }: Network,
  { fences, confirmations, deliveries }: Runs,
  scheduler: Scheduler,
  isPaused: () => boolean,
): {
  readonly adoption: Adoption;
  readonly readmission: Readmission;
  readonly bindingCommands: BindingCommands;
} {
  const { mode, bindings, enroller, enrolmentSwitch, keyRefusals, publisher } = nodeKeys;
  const calls = {
    ...runtime,
    ...timeouts,
    bindings,
    enroller,
    recordOf: records.get,
    dial,
    tokens: trust.tokens,
    fences,
  };
  const adoption = new Adoption({ ...calls, deliveries, isPaused });
  const readmission = new Readmission({
    ...calls,
    ...runsRuntime,
    store: keyedStore,
    trust: { enrolment: trust.enrolment, tokens: trust.tokens, clock: runtime.clock },
    keyRefusals,
    isEnrolling: () => mode !== 'off' && !isPaused() && !enrolmentSwitch.isClosed,
  });
  const bindingCommands = new BindingCommands({
    ...runtime,
    mode,
    tokenRevocations: trust.tokenRevocations,
    bindings,
    enrolmentSwitch,
    keyRefusals,
    unknownNodes: nodeKeys.unknownNodes,
    refusals,
    publisher,
    adoption,
    scheduler,
    confirmations,
    records,
    deliveries,
  });
  return { adoption, readmission, bindingCommands };
}

export function createEphemeralNames(
  { records, database, membership, staleness, logId, runsRuntime }: Base,
  { nodeKeys, sightings, refusals }: Network,
  { deliveries }: Runs,
  scheduler: Scheduler,
  isPaused: () => boolean,
): EphemeralNames {
  return new EphemeralNames({
    ...runsRuntime,
    bindings: nodeKeys.bindings,
    records,
    deliveries,
    hasHost: (identity) => scheduler.hostReader.get(identity) !== undefined,
    watches: () => sightings.statuses,
    isServing: () =>
      !isPaused() &&
      !nodeKeys.enrolmentSwitch.isClosed &&
      (membership?.hasLease ?? true) &&
      database?.outage === undefined,
    listRefusals: (query) => refusals.list(query),
    sightingIntervalMs: () => staleness.intervalMs,
    logId,
  });
}
