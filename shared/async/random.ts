// An injectable source of random numbers, so that tests can be deterministic.

/** Returns a number in [0, 1). Not cryptographically secure. */
export type Random = () => number;

/** The default source, `Math.random`. */
export const systemRandom: Random = () => Math.random();
