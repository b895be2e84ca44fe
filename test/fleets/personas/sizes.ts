// Reads the size, duration and seed of the personas test from the environment.

export interface Sizes {
  readonly nodes: number;
  /** Faults and kills take the first 80 % of this time, and recovery takes the rest. */
  readonly minutes: number;
  /** Determines the faults, kills and their times. Their effects still depend on the machine's timing. */
  readonly seed: number;
}

const defaults = { nodes: 5_000, minutes: 10 };

/**
 * Reads PERSONAS_NODES, PERSONAS_MINUTES and PERSONAS_SEED. The default seed is random.
 *
 * @throws Error if a variable is not a positive number
 */
export function sizesOf(env: Readonly<Record<string, string | undefined>>): Sizes {
  const read = (name: string, fallback: number) => {
    const value = Number(env[name] ?? fallback);
    if (!(value > 0)) throw new Error(`${name}: expected a number above 0, got ${env[name]}`);
    return value;
  };
  return {
    nodes: read('PERSONAS_NODES', defaults.nodes),
    minutes: read('PERSONAS_MINUTES', defaults.minutes),
    seed: read('PERSONAS_SEED', 1 + Math.floor(Math.random() * 999_999)),
  };
}
