// Keeps a digest of the machine's facts current. Collecting them starts a process, so it does that rarely.

import { readdir } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { digestOfFacts } from '../../../shared/agent/core/inventory.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { TokenBucket } from '../../../shared/async/token-bucket.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { versionOf } from '../../../shared/files/file-version.ts';
import { missingFactsIn, withEarlierFacts } from '../../../shared/model/missing-facts.ts';
import { type FactsSettings, readFactsJson } from './facts.ts';

const maxAgeMs = 3_600_000;
/** No call waits for a collection in the background, so a slow machine can finish it. */
const backgroundTimeoutMs = 60_000;
/** The interfaces of a container host change all the time. */
const collections = { burst: 5, refillMs: 600_000 };

interface Collection {
  readonly json: string;
  readonly digest: string;
  readonly indicators: string;
  readonly isPartial: boolean;
  /** When the oldest of the facts was collected. */
  readonly at: number;
}

export class FactsWatch {
  readonly #settings: FactsSettings;
  readonly #clock: Clock;
  readonly #collect: typeof readFactsJson;
  readonly #limit = new TokenBucket(collections.burst);
  #last: Collection | undefined;
  #isChecking = false;

  constructor(settings: FactsSettings, clock: Clock, collect: typeof readFactsJson = readFactsJson) {
    this.#settings = settings;
    this.#clock = clock;
    this.#collect = collect;
  }

  /**
   * Collects the facts now, and returns them as JSON. Takes the missing ones from a recent complete collection, or else
   * starts one in the background for the next call. Never rejects.
   */
  async read(warn: (message: string) => void): Promise<string> {
    const indicators = await this.#readIndicators();
    const collected = await this.#collect(this.#settings, warn);
    const isPartial = missingFactsIn(collected).length > 0;
    const earlier = isPartial ? this.#recent(indicators) : undefined;
    const json = earlier ? withEarlierFacts(collected, earlier.json) : collected;
    this.#remember(json, indicators, earlier?.at);
    if (isPartial && earlier === undefined) this.digest();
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
    const indicators = await this.#readIndicators();
    if (this.#recent(indicators) !== undefined) return;
    if (!this.#limit.take(collections.refillMs, this.#clock.monotonic())) return;
    const last = this.#last;
    let isComplete = true;
    const json = await this.#collect(
      this.#settings,
      () => {},
      () => {
        isComplete = false;
      },
      backgroundTimeoutMs,
    );
    // A busy machine must not look like one that has lost facts.
    if (isComplete && (this.#last === last || this.#last?.isPartial)) this.#remember(json, indicators);
  }

  #remember(json: string, indicators: string, at = this.#clock.monotonic()): void {
    const isPartial = missingFactsIn(json).length > 0;
    this.#last = { json, digest: digestOfFacts(json), indicators, isPartial, at };
  }

  /** Returns the last collection if it is complete, and the facts are unlikely to have changed since. */
  #recent(indicators: string): Collection | undefined {
    const last = this.#last;
    if (last === undefined || last.isPartial || last.indicators !== indicators) return undefined;
    return this.#clock.monotonic() - last.at < maxAgeMs ? last : undefined;
  }

  /** Returns the state of the facts that are cheap to read and likely to change. */
  async #readIndicators(): Promise<string> {
    const { facts_dir: directory = '' } = this.#settings;
    const names = directory === '' ? [] : await readdir(directory).catch(() => []);
    const versions = await Promise.all(names.map((name) => versionOf(join(directory, name))));
    return JSON.stringify([hostname(), ignoreErrors(networkInterfaces), names, versions]);
  }
}
