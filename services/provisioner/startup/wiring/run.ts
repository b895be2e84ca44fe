// Builds the helper, the confirmations and the runner's other dependencies.

import { randomBytes } from 'node:crypto';
import type { Identity } from '../../../../shared/model/identity.js';
import { createHelper, SiteHelper, type SiteHelperOptions } from '../../content/helper/site-helper.js';
import { ProfileHelper } from '../../content/profiles/profile-helper.js';
import { Confirmations, confirmTimeoutMs } from '../../cycle/confirmations.js';
import { Breaker } from '../../cycle/queue/breaker.js';
import { Fences } from '../../cycle/run/fences.js';
import { IgnoredUpgrades } from '../../cycle/run/ignored-upgrades.js';
import { createConfirmationPoller } from '../../cycle/run/probe.js';
import type { RunnerDependencies } from '../../cycle/run/runner.js';
import { TargetChecks } from '../../cycle/run/target-checks.js';
import { lastDeliveredRun } from '../../model/node-record.js';
import { newMarkedRunId } from '../../model/run-id.js';
import { LastInputs } from '../../operator/dry-run/last-inputs.js';
import { StoredDeliveries } from '../../updates/deliveries/deliveries.js';
import type { Base, Later } from './base.js';
import type { Network } from './transport.js';

export interface Runs {
  readonly fences: Fences;
  readonly owns: (identity: Identity) => boolean;
  readonly confirmations: Confirmations;
  readonly targetChecks: TargetChecks;
  readonly resultTimeoutMs: () => number;
  readonly helper: ProfileHelper;
  readonly siteHelper: SiteHelper | undefined;
  readonly inputs: LastInputs;
  readonly breaker: Breaker;
  readonly deliveries: StoredDeliveries;
  readonly runner: RunnerDependencies;
}

/** Builds the components that provisioning runs and updates share. */
export function createRuns(base: Base, { dial, timeouts, nodeKeys }: Network, later: Later): Runs {
  const {
    config,
    overrides,
    env,
    keyedStore,
    records,
    membership,
    staleness,
    meters,
    logId,
    runtime,
    runsRuntime,
  } = base;
  const { clock } = runtime;
  const { tokens, enrolment } = base.trust;
  const fences = new Fences(clock);
  const owns = (identity: Identity) => later().work?.isCurrent(identity) ?? true;
  const resultTimeoutMs = () =>
    config.confirm_timeout ?? confirmTimeoutMs(staleness.intervalMs, config.restart_splay);
  const confirmations = new Confirmations({
    ...runtime,
    pollConfirmation: createConfirmationPoller({ ...runtime, ...timeouts, dial, tokens }),
    timeoutMs: resultTimeoutMs,
    owns,
  });
  const targetChecks = new TargetChecks({
    ...runsRuntime,
    ...timeouts,
    records,
    logId,
    dial,
    tokens,
    fences,
  });
  const helperOptions: SiteHelperOptions | undefined = config.helper && {
    ...runtime,
    command: config.helper,
    mode: config.helper_mode,
    timeoutMs: config.helper_timeout,
    concurrency: config.helper_concurrency,
    filesEnabled: config.features.files,
    env,
    observe: (observation) => meters.helperRan(observation),
  };
  const siteHelper =
    helperOptions &&
    (overrides.helperRunner
      ? new SiteHelper(helperOptions, {}, overrides.helperRunner)
      : createHelper(helperOptions));
  const labelsOf = (identity: Identity) => records.get(identity)?.labels ?? {};
  const helper = new ProfileHelper({ ...runtime, profiles: base.profiles, helper: siteHelper, labelsOf });
  const inputs = new LastInputs();
  const breaker = new Breaker({ ...runtime, limit: config.helper_breaker });
  const deliveries = new StoredDeliveries({ ...runtime, config, keyedStore, records });
  const runner: RunnerDependencies = {
    ...runtime,
    settings: {
      ...timeouts,
      runTimeoutMs: config.run_timeout,
      restartSplayMs: config.restart_splay,
      keepOriginals: config.keep_originals,
      reconnectTimeoutMs: config.reconnect_timeout,
      upgrades: {
        repository: config.upgrades_repository,
        optional: config.upgrades_optional,
        timeoutMs: config.upgrade_timeout,
      },
      features: config.features,
    },
    helper: inputs.recording(helper),
    breaker,
    dial,
    fences,
    confirmations,
    deliveries,
    ignoredUpgrades: new IgnoredUpgrades(records),
    lastDeliveredTo: (identity) => {
      const record = records.get(identity);
      return record && lastDeliveredRun(record);
    },
    bindings: nodeKeys.enroller,
    enrolment,
    tokens,
    tracer: base.tracer,
    newRunId: (identity) => newMarkedRunId(logId(), identity),
    hasLease: () => membership?.hasLease ?? true,
    newNonce: () => randomBytes(32),
    intervalMs: () => staleness.intervalMs,
  };
  return {
    fences,
    owns,
    confirmations,
    targetChecks,
    resultTimeoutMs,
    helper,
    siteHelper,
    inputs,
    breaker,
    deliveries,
    runner,
  };
}
