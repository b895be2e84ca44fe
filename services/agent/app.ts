// Wires the agent together, starts it, and stops it in order.

import { randomBytes, randomUUID } from 'node:crypto';
import { newCsr } from '../../shared/agent/core/own-keys.ts';
import { CaRecovery } from '../../shared/agent/site-ca/recovery.ts';
import { SiteCa } from '../../shared/agent/site-ca/site-ca.ts';
import { diskFiles } from '../../shared/agent/state/files.ts';
import { NodeKey } from '../../shared/agent/state/node-key.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { systemRandom } from '../../shared/async/random.ts';
import { errorCode } from '../../shared/errors.ts';
import type { RunningServer } from '../../shared/grpc/server/server.ts';
import { ListenError } from '../../shared/net/listen-error.ts';
import type { App } from '../../shared/process/run-process.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { type ListenerOptions, startListener } from './api/listener.ts';
import { waitForMachine } from './boot-waits.ts';
import { type AgentConfig, defaultListen } from './config.ts';
import { ControlSocket } from './control/socket.ts';
import { newStore, readState, readStatus, resetState } from './control/state-dir.ts';
import { statusOf } from './control/status.ts';
import type { Credentials } from './credentials.ts';
import { Lifecycle } from './lifecycle.ts';
import { ManagedNode } from './managed/managed-node.ts';
import { guardStart, upgradedExitCode } from './managed/start-guard.ts';
import { trialRegistry } from './managed/trial.ts';
import { Versions } from './managed/versions.ts';
import { checkFiles, readSavedState } from './offline/check.ts';
import { LinuxPlatform } from './platform/linux-platform.ts';
import { thisMachine } from './platform/machine-names.ts';
import type { SiteProbe } from './platform/reconnect.ts';
import { Reporting } from './reporting.ts';
import { probeConnection, probeSite } from './site-probe.ts';
import { Tpm } from './tpm/tpm.ts';

export interface AgentDependencies {
  /** The environment that hooks inherit. */
  readonly env: NodeJS.ProcessEnv;
  /** The command line, without the program. */
  readonly args?: readonly string[];
  /** The file with the settings. */
  readonly settingsPath?: string;
  /** True if another version runs this one on trial. */
  readonly isTrial?: boolean;
  readonly clock?: Clock;
}

const listenerGraceMs = 1_000;

/**
 * Starts the agent. Resolves when it listens; the first boot, which may activate a configuration, follows.
 *
 * @throws ConfigError, ListenError, StartError
 */
export async function createApp(
  config: AgentConfig,
  log: Logger,
  dependencies: AgentDependencies,
): Promise<App> {
  await waitForMachine(config, { clock: dependencies.clock ?? systemClock, log });
  const credentials = await checkFiles(config, (warning) => log.warn({ event: 'config_warning' }, warning));
  const control = await ControlSocket.lock(config.state_dir);
  try {
    return await start(config, credentials, control, log, dependencies);
  } catch (error) {
    control.close();
    throw error;
  }
}

async function start(
  config: AgentConfig,
  initial: Credentials,
  control: ControlSocket,
  baseLog: Logger,
  { env, args = [], settingsPath, isTrial = false, clock = systemClock }: AgentDependencies,
): Promise<App> {
  const stateDir = config.state_dir;
  const identity = await readSavedState(config, (line) => baseLog.warn({ event: 'identity_derived' }, line));
  const log = baseLog.child({ identity });
  let credentials = initial;
  const ca = new SiteCa(credentials, stateDir, log);
  const stopping = new AbortController();
  const { signal } = stopping;

  let lifecycle: Lifecycle | undefined;
  const checkInNow = () => lifecycle?.current?.reporter?.reportNow();
  ca.onChange(checkInNow);
  const addresses = () => management?.addresses ?? config.discovery;
  let management: ManagedNode | undefined;
  const recovery = new CaRecovery({ ca, addresses, proxy: config.proxy, clock, random: systemRandom, log });
  const server = await listen({
    listen: config.call_home ? undefined : config.listen,
    currentBoot: () => lifecycle?.current,
    management: () => management,
    ca,
    recovery,
    tpm: new Tpm(config.tpm_tcti, env),
    join: config.join_command === undefined ? undefined : { command: config.join_command, env },
    provisionerNames: config.provisioner_names,
    stateDir: config.state_dir,
    clock,
    log,
  });

  const { accept } = server;
  const reportingTo = (addresses: readonly string[]) => {
    return { config, addresses, anchor: ca.anchor, token: credentials.token, recovery, accept, clock, log };
  };
  const reconnect = () => {
    reporting.close();
    reporting = new Reporting(reportingTo(addresses()));
  };
  const probing = (targets: readonly string[]) => ({
    ...reportingTo(targets),
    identity,
    port: server.port,
    signal,
  });
  const probe = (next?: readonly string[]) => probeSite(probing(next ?? addresses()), next && addresses());
  const probeAnyAddress: SiteProbe = (next) =>
    probeConnection(probing([...addresses(), ...(next?.discovery ?? config.discovery)]));
  const versions = isTrial ? undefined : Versions.ofThisProcess();
  if (config.managed) {
    const onMoved = () => running.beforeNextBoot(reconnect);
    const onUpgraded = () => running.exitForUpgrade();
    management = new ManagedNode({
      config,
      versions,
      args,
      env,
      probe,
      onMoved,
      onUpgraded,
      checkInNow,
      clock,
      signal,
      log,
    });
  }
  let reporting = new Reporting(reportingTo(addresses()));
  const trial = isTrial
    ? trialRegistry({ stateDir, probe, clock, signal }, log, () => void running.shutDown())
    : undefined;

  const platform = new LinuxPlatform({
    config,
    identity,
    management,
    probe: probeAnyAddress,
    readMachine: thisMachine.read,
    readNames: config.identity === undefined ? thisMachine.readNames : undefined,
    settingsPath,
    isTrial,
    env,
    signal,
    clock,
    log,
  });
  const running: Lifecycle = new Lifecycle({
    boot: {
      identity,
      host: config.advertise_host ?? '',
      port: server.port,
      labels: config.labels,
      version: productVersion(),
      platform,
      newStore: () => newStore(stateDir, identity),
      openNodeKey: () => NodeKey.open(diskFiles, stateDir, identity),
      caTrust: () => ca.trust,
      upgradeState: () => management?.upgradeState,
      newCsr,
      randomBytes,
      newEventId: randomUUID,
      clock,
      random: systemRandom,
      log,
      onCommitted: () => log.info({ event: 'configuration_committed' }, 'configuration committed'),
    },
    credentialsFor: (certificate) => ({
      certificate,
      token: credentials.token,
      secret: credentials.claims?.secret,
      provisioningByDefault: credentials.claims?.provisioningByDefault ?? false,
      pinsFor: (enrolment) => ca.enrolmentPins(enrolment),
      registry: trial ?? reporting.forBoot(certificate),
    }),
    exitAfterUpgrade: config.exit_after_upgrade,
    signal,
  });
  lifecycle = running;

  control.serve({
    status: () =>
      readStatus(stateDir, {
        identity,
        listen: server.address,
        ...(management && { managed: true, discovery: management.addresses }),
        lastReport: reporting.lastReport,
        streamOpen: reporting.isStreamOpen,
        error: running.startError,
        serviceProblems: platform.unstoppedServices(),
        ...ca.trust,
      }),
    reset: async () => {
      // Without a configuration there is nothing to reset, and ending the boot could orphan an upgrade hook.
      if (statusOf(await readState(stateDir), undefined).mode === 'provisioning') return;
      log.info({ event: 'reprovision_requested' }, 'returning to provisioning mode on local request');
      await running.betweenBoots(() => resetState(stateDir));
    },
    stop: () => {
      log.info({ event: 'stop_requested' }, 'stopping on local request');
      return running.shutDown();
    },
  });

  let latest = initial;
  const reload = async () => {
    const next = await checkFiles(config, (warning) => log.warn({ event: 'config_warning' }, warning));
    if (next.token?.reveal() === latest.token?.reveal() && next.caPem === latest.caPem) return;
    latest = next;
    // A boot's reports and proofs are bound to its token, so new credentials need a new boot.
    running.beforeNextBoot(() => {
      credentials = next;
      ca.use(next);
      reconnect();
      log.info({ event: 'credentials_reloaded' }, 'the token or the CA has changed and is in use');
    });
  };

  const stopGuard = versions && guardStart(versions, running, clock, checkInNow);
  let exitCode = 0;
  const done = running.run().then((cause) => {
    if (cause === 'UPGRADED') exitCode = upgradedExitCode;
  });
  return {
    addresses: config.call_home ? {} : { agent: server.address },
    done,
    reload,
    get exitCode() {
      return exitCode;
    },
    stop: async () => {
      stopping.abort();
      recovery.close();
      await done;
      stopGuard?.();
      reporting.close();
      await server.stop(listenerGraceMs);
      control.close();
    },
  };
}

/** Falls back from the default dual-stack address to IPv4 on a machine without IPv6. */
async function listen(options: ListenerOptions): Promise<RunningServer> {
  try {
    return await startListener(options);
  } catch (error) {
    const lacksIpv6 =
      error instanceof ListenError &&
      ['EAFNOSUPPORT', 'EADDRNOTAVAIL'].includes(errorCode(error.cause) ?? '');
    if (options.listen !== defaultListen || !lacksIpv6) throw error;
    return await startListener({ ...options, listen: defaultListen.replace('[::]', '0.0.0.0') });
  }
}
