// Keeps a digest of the machine's facts current. Collecting them starts a process, so it does that rarely.

import { readdir } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { digestOfFacts } from '../../../shared/agent/core/inventory.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { TokenBucket } from '../../../shared/async/token-bucket.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { versionOf } from '../../../shared/files/file-version.ts';
import { missingFactsIn } from '../../../shared/model/missing-facts.ts';
import { type FactsSettings, readFactsJson } from './facts.ts';

const maxAgeMs = 3_600_000;
/** The interfaces of a container host change all the time. */
const collections = { burst: 5, refillMs: 600_000 };

export class FactsWatch {
  readonly #settings: FactsSettings;
  readonly #clock: Clock;
  readonly #collect: typeof readFactsJson;
  readonly #limit = new TokenBucket(collections.burst);
  #last: { readonly digest: string; readonly indicators: string; readonly at: number } | undefined;
  #isChecking = false;

  constructor(settings: FactsSettings, clock: Clock, collect: typeof readFactsJson = readFactsJson) {
    this.#settings = settings;
    this.#clock = clock;
    this.#collect = collect;
  }

  /** Collects the facts now, and returns them as JSON. Never rejects. */
  async read(warn: (message: string) => void): Promise<string> {
    const indicators = await this.#readIndicators();
    const json = await this.#collect(this.#settings, warn);
    this.#remember(json, indicators);
    return json;
  }

  /** Returns the digest of the last facts, and collects them in the background if they may have changed. */
  digest(): string | undefined {
    if (!this.#isChecking) {
      this.#isChecking = true;
      // Starting a process can throw if memory is short. A later scan tries again.
      void this.#check()
        .catch(() => {})
        .then(() => {
          this.#isChecking = false;
        });
    }
    return this.#last?.digest;
  }

  async #check(): Promise<void> {
    const [indicators, last, now] = [await this.#readIndicators(), this.#last, this.#clock.monotonic()];
    if (last?.indicators === indicators && now - last.at < maxAgeMs) return;
    if (!this.#limit.take(collections.refillMs, now)) return;
    let isComplete = true;
    const json = await this.#collect(
      this.#settings,
      () => {},
      () => {
        isComplete = false;
      },
    );
    // A busy machine must not look like one that has lost facts.
    if (isComplete && this.#last === last) this.#remember(json, indicators);
  }

  #remember(json: string, indicators: string): void {
    // Partial facts count as old, so that a later check collects them again.
    const at = missingFactsIn(json).length > 0 ? Number.NEGATIVE_INFINITY : this.#clock.monotonic();
    this.#last = { digest: digestOfFacts(json), indicators, at };
  }

  /** Returns the state of the facts that are cheap to read and likely to change. */
  async #readIndicators(): Promise<string> {
    const { facts_dir: directory = '' } = this.#settings;
    const names = directory === '' ? [] : await readdir(directory).catch(() => []);
    const versions = await Promise.all(names.map((name) => versionOf(join(directory, name))));
    return JSON.stringify([hostname(), ignoreErrors(networkInterfaces), names, versions]);
  }
}
