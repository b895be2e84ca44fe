// Reads metrics and readiness from a service's monitor port on loopback.

/** The samples of one scrape of /metrics. */
export class Samples {
  readonly #lines: readonly string[];

  constructor(text: string) {
    this.#lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  }

  /** Sums the samples of a metric whose labels include all of `labels`. Returns 0 if none match. */
  sum(metric: string, labels: Readonly<Record<string, string>> = {}): number {
    let total = 0;
    for (const { value } of this.#find(metric, labels)) total += value;
    return total;
  }

  /** Like {@link sum}, grouped by the value of `label`. Omits samples whose value is 0. */
  sumBy(label: string, metric: string, labels: Readonly<Record<string, string>> = {}): Map<string, number> {
    const totals = new Map<string, number>();
    const pattern = new RegExp(`[{,]${label}="([^"]*)"`);
    for (const { text, value } of this.#find(metric, labels)) {
      const of = pattern.exec(text)?.[1];
      if (of !== undefined && value !== 0) totals.set(of, (totals.get(of) ?? 0) + value);
    }
    return totals;
  }

  *#find(metric: string, labels: Readonly<Record<string, string>>) {
    const wanted = Object.entries(labels).map(([name, value]) => `${name}="${value}"`);
    for (const line of this.#lines) {
      if (!line.startsWith(metric)) continue;
      const text = line.slice(metric.length);
      if (!text.startsWith('{') && !text.startsWith(' ')) continue;
      if (wanted.every((label) => text.includes(label))) {
        yield { text, value: Number(text.slice(text.lastIndexOf(' ') + 1)) };
      }
    }
  }
}

/** Returns the samples from /metrics, or undefined if the request fails. */
export async function scrape(monitorPort: number): Promise<Samples | undefined> {
  const text = await get(monitorPort, '/metrics');
  return text === undefined ? undefined : new Samples(text);
}

/** Returns whether /readyz responds with success. */
export async function isReady(monitorPort: number): Promise<boolean> {
  return (await get(monitorPort, '/readyz')) !== undefined;
}

async function get(port: number, path: string): Promise<string | undefined> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { signal: AbortSignal.timeout(5_000) });
    const text = await response.text();
    return response.ok ? text : undefined;
  } catch {
    return undefined;
  }
}
