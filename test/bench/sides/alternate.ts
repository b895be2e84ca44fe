// Runs the sides of a comparison in alternating order, because a later side runs on a warmer machine.

/** Returns each round's results by the name of the side. Prints each at once, so that a later failure does not lose it. */
export async function alternate<Result>(
  count: number,
  progress: (text: string) => void,
  sides: Readonly<Record<string, () => Promise<Result>>>,
): Promise<Record<string, Result>[]> {
  const order = Object.entries(sides);
  const rounds: Record<string, Result>[] = [];
  for (let round = 1; round <= count; round++) {
    const results: Record<string, Result> = {};
    order.reverse();
    for (const [name, run] of order) {
      results[name] = await run();
      progress(`round ${round} of ${count}, ${name}: ${JSON.stringify(results[name])}`);
    }
    rounds.push(results);
  }
  return rounds;
}
