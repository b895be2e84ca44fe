// Combines the faults from --fault and --fault-file, and logs their changes and hits.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { ActiveFaults, type FaultHit, matcher } from './active-faults.ts';
import { activationWord, type EffectKind, type Fault, rpcWordOf } from './fault.ts';
import { FaultFile } from './fault-file.ts';
import { FaultInjector } from './injection.ts';
import { formatEffect, formatFaults } from './parse.ts';

export interface FaultConfigOptions {
  /** The faults from --fault. */
  readonly faults: readonly Fault[];
  /** Absolute path of the fault file. */
  readonly file: string | undefined;
  /** The identities of the simulated nodes. */
  readonly identities: readonly Identity[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Called each time a fault triggers. */
  readonly onHit: (kind: EffectKind) => void;
}

export interface FaultConfig {
  readonly faults: ActiveFaults;
  readonly injector: FaultInjector;
  /** Reloads the fault file, if there is one. */
  readFile(): Promise<void>;
  /** Stops polling the file and aborts hanging and delayed calls. */
  close(): void;
}

/** @throws StartError if the fault file is unreadable or invalid */
export async function loadFaultConfig(options: FaultConfigOptions): Promise<FaultConfig> {
  const { faults: flagFaults, file: path, identities, clock, random, log, onHit } = options;
  const file =
    path === undefined
      ? undefined
      : await FaultFile.open({
          path,
          clock,
          onChange: (fileFaults) => faults.set([...flagFaults, ...fileFaults]),
          warn: (message) => log.warn({ event: 'fault_file_invalid' }, message),
        });
  const faults: ActiveFaults = new ActiveFaults(
    {
      random,
      onHit: (hit) => {
        logHit(hit, log);
        onHit(hit.fault.effect.kind);
      },
      onChange: (list) => {
        log.info({ event: 'faults_changed' }, `faults: ${formatFaults(list)}`);
        warnIfUnmatched(list, identities, log);
      },
    },
    [...flagFaults, ...(file?.faults ?? [])],
  );
  if (faults.list.length > 0) {
    log.warn({ event: 'faults_active' }, `fault injection is active: ${formatFaults(faults.list)}`);
    warnIfUnmatched(faults.list, identities, log);
  }
  const injector = new FaultInjector(clock);
  return {
    faults,
    injector,
    readFile: async () => await file?.refresh(),
    close: () => {
      file?.close();
      injector.close();
    },
  };
}

/** Without this warning, a mistyped identity would silently disable its fault. */
function warnIfUnmatched(list: readonly Fault[], identities: readonly Identity[], log: Logger): void {
  if (list.every(({ identity }) => identity === '*')) return;
  const names = new Set<string>(identities);
  const matchesNoNode = (name: string) =>
    name.includes('*') ? !identities.some(matcher(name)) : !names.has(name);
  const unmatched = list.filter(({ identity }) => matchesNoNode(identity));
  if (unmatched.length === 0) return;
  const [first = ''] = identities;
  const hint = identities.length > 1 ? `the first of the ${identities.length} nodes is` : 'the only node is';
  log.warn(
    { event: 'faults_unmatched' },
    `faults match no node: ${formatFaults(unmatched)} (${hint} ${first})`,
  );
}

function logHit({ identity, rpc: name, fault }: FaultHit, log: Logger): void {
  const rpc = name === activationWord ? name : rpcWordOf(name);
  const effect = formatEffect(fault.effect);
  log.info({ event: 'fault_injected', identity, rpc, fault: effect }, `fault: ${rpc}:${effect}`);
}
