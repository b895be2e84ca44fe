// Polls the installed files and the facts of a configured boot, and signals when its check-in has changed.

import { hash } from 'node:crypto';
import type { Clock, Timer } from '../../async/clock.ts';
import { Semaphore } from '../../async/semaphore.ts';
import type { CheckIn } from '../../model/check-in.ts';
import { describeCredential, type Installation, isBroken } from '../../model/installation.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { CommittedConfiguration } from '../state/node-state.ts';
import { InstallationReader } from './installation-reader.ts';
import { digestWithSettings } from './inventory.ts';
import type { Platform } from './platform.ts';

export interface InstallationWatchOptions {
  readonly configuration: CommittedConfiguration;
  readonly platform: Platform;
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly log: Logger;
}

export class InstallationWatch {
  readonly #options: InstallationWatchOptions;
  readonly #reader: InstallationReader;
  readonly #mutex = new Semaphore(1);
  #current: Pick<CheckIn, 'installation' | 'installationDigest' | 'factsDigest'> = {};
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: InstallationWatchOptions) {
    this.#options = options;
    this.#reader = new InstallationReader(options.configuration, options.platform);
  }

  /** Empty until the first read. */
  get current(): Pick<CheckIn, 'installation' | 'installationDigest' | 'factsDigest'> {
    return this.#current;
  }

  /** Reads the files now, and from then on at the platform's interval. Never rejects. */
  read(): Promise<Installation> {
    const { platform, onChange, clock } = this.#options;
    return this.#mutex.use(async () => {
      const installation = await this.#reader.read();
      if (this.#isStopped) return installation;
      this.#timer?.cancel();
      this.#timer = clock.setTimer(platform.scanIntervalMs, () => void this.read());
      const installationDigest = hash('sha256', JSON.stringify(installation), 'base64url').slice(0, 16);
      const facts = platform.factsDigest();
      const factsDigest =
        facts &&
        digestWithSettings(facts, platform.fileRules(), platform.upgrade !== undefined, platform.management);
      const last = this.#current;
      if (installationDigest === last.installationDigest && factsDigest === last.factsDigest)
        return installation;
      this.#current = { installation, installationDigest, factsDigest };
      if (installationDigest !== last.installationDigest) this.#warnOfBroken(installation);
      onChange();
      return installation;
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #warnOfBroken({ credentials }: Installation): void {
    for (const { kind, path, state } of credentials.filter(isBroken))
      this.#options.log.warn(
        { event: 'credential_unusable', path, why: state },
        `the ${describeCredential(kind)} or its key is missing, damaged or replaced; requesting a renewal`,
      );
  }
}
