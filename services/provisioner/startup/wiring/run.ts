// Builds the helper, the confirmations and the runner's other dependencies.

import { randomBytes } from 'node:crypto';
import type { Identity } from '../../../../shared/model/identity.ts';
import { createHelper, SiteHelper, type SiteHelperOptions } from '../../content/helper/site-helper.ts';
import { ProfileHelper } from '../../content/profiles/profile-helper.ts';
import { Confirmations, confirmTimeoutMs } from '../../cycle/confirmations.ts';
import { Breaker } from '../../cycle/queue/breaker.ts';
import { Fences } from '../../cycle/run/fences.ts';
import { IgnoredUpgrades } from '../../cycle/run/ignored-upgrades.ts';
import { createConfirmationPoller } from '../../cycle/run/probe.ts';
import type { RunnerDependencies } from '../../cycle/run/runner.ts';
import { TargetChecks } from '../../cycle/run/target-checks.ts';
import { lastDeliveredRun } from '../../model/node-record.ts';
import { newMarkedRunId } from '../../model/run-id.ts';
import { LastInputs } from '../../operator/dry-run/last-inputs.ts';
import { StoredDeliveries } from '../../updates/deliveries/deliveries.ts';
import type { Base, Later } from './base.ts';
import type { Network } from './transport.ts';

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
