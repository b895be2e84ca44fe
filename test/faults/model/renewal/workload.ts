// The services on a node, whose hooks a history can make fail, and its firewall.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { DirectoryDisk } from '../../simulation/directory-disk.ts';
import type { SimulatedService } from '../../simulation/linux-machine.ts';
import { parseCertificate } from './disk.ts';
import { paths, proxyCertificates, tlsDirectories } from './paths.ts';
import type { Situation } from './situations.ts';

export const firewallFailure = 'the firewall dropped the connection';

export class Workload {
  /** While true, the hook for the TLS certificate fails. */
  hookFails = false;
  /** How many more times the proxy's hook fails for a passing reason. */
  proxyFailures = 0;
  /** Nothing undoes a provisioning that cuts its node off, so from then on the node has another route to its site. */
  hasOtherRoute = false;
  #hasLostBoth = false;
  readonly #disk: DirectoryDisk;
  readonly #clock: Clock;
  readonly #reached: Set<Situation>;

  readonly services: Readonly<Record<string, SimulatedService>> = {
    web: { paths: tlsDirectories, activate: () => (this.hookFails ? 'the hook failed' : undefined) },
    proxy: { paths: [paths.proxy], activate: () => this.#reloadProxy() },
  };

  constructor(disk: DirectoryDisk, clock: Clock, reached: Set<Situation>) {
    this.#disk = disk;
    this.#clock = clock;
    this.#reached = reached;
  }

  get isCutOff(): boolean {
    return !this.hasOtherRoute && this.#disk.read(paths.firewall) !== undefined;
  }

  loseProxyCertificates(): void {
    for (const path of proxyCertificates) this.#disk.remove(path);
    this.#hasLostBoth = true;
  }

  /** The proxy needs both its certificates. Like many servers, it quotes its configuration in an error. */
  #reloadProxy(): string | undefined {
    const problem = this.#proxyProblem();
    if (problem === undefined) {
      this.#hasLostBoth = false;
      return undefined;
    }
    if (this.#hasLostBoth) this.#reached.add('a repair of both lost certificates fails');
    const password = this.#disk.read(paths.password);
    if (password === undefined) return problem;
    this.#reached.add('a hook fails after it has read a secret');
    return `${problem}, near ${password}`;
  }

  #proxyProblem(): string | undefined {
    if (this.proxyFailures > 0) {
      this.proxyFailures -= 1;
      return 'the port is busy';
    }
    for (const path of proxyCertificates) {
      const pem = this.#disk.read(path);
      if (pem === undefined) return `${path} is missing`;
      if (parseCertificate(pem).to <= this.#clock.now()) return `${path} has expired`;
    }
    return undefined;
  }
}
