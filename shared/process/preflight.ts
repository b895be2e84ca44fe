// Predicts the startup failures that all programs share: a log file that cannot be opened, and listeners that
// cannot be bound. It does not use the configured ports, because the program may be running.

import type { Problem } from '../config-error.ts';
import { messageOf } from '../errors.ts';
import { assertAppendable } from '../files/writable.ts';
import { openListener } from '../grpc/server/listener.ts';
import { type HostPort, parseHostPort } from '../net/addresses.ts';
import { silentLogger } from '../telemetry/logger.ts';

export interface ProcessSettings {
  readonly logfile: string;
  readonly listen: string | undefined;
  readonly listen_nodes?: string;
  readonly monitor_host?: string;
  readonly monitor_port?: number;
}

/** @param warn receives the addresses that are not local, which may exist by the time the program starts */
export async function findProcessProblems(
  settings: ProcessSettings,
  warn: (warning: string) => void,
): Promise<Problem[]> {
  const problems: Problem[] = [];
  try {
    if (settings.logfile !== 'stdout' && settings.logfile !== 'stderr') assertAppendable(settings.logfile);
  } catch (error) {
    problems.push({ path: 'logfile', message: `cannot be opened: ${messageOf(error)}` });
  }
  const listeners = listenersOf(settings);
  for (const [index, [path, address]] of listeners.entries()) {
    const [other] = listeners.slice(0, index).find(([, earlier]) => overlap(earlier, address)) ?? [];
    if (other !== undefined)
      problems.push({ path, message: `port ${address.port} is also used by ${other}` });
    try {
      await (
        await openListener({ host: address.host, port: 0 }, (socket) => socket.destroy(), silentLogger())
      ).close();
    } catch (error) {
      const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
      const setting = path === 'monitor_port' ? 'monitor_host' : path;
      warn(
        `${setting}: this machine cannot listen on ${address.host}, so the start would fail here: ${messageOf(cause)}`,
      );
    }
  }
  return problems;
}

function listenersOf(settings: ProcessSettings): (readonly [setting: string, address: HostPort])[] {
  const { listen, listen_nodes: nodes, monitor_host: host, monitor_port: port } = settings;
  return [
    ...(listen === undefined ? [] : [['listen', parseHostPort(listen)] as const]),
    ...(nodes === undefined ? [] : [['listen_nodes', parseHostPort(nodes)] as const]),
    ...(host === undefined || !port ? [] : [['monitor_port', { host, port }] as const]),
  ];
}

function overlap(one: HostPort, other: HostPort): boolean {
  const covers = ({ host }: HostPort, inner: HostPort) =>
    host === inner.host || host === '::' || (host === '0.0.0.0' && !inner.host.includes(':'));
  return one.port !== 0 && one.port === other.port && (covers(one, other) || covers(other, one));
}
