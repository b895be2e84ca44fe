// Counts the situations that the histories must reach. An invariant proves nothing in a history that never tests it.

const situations = [
  'a rollout stops at its limit on failures',
  'a stopping rollout waits for a node that has begun',
  'an absent node receives its update',
  'an absent node returns to changed content',
  'a hook fails after it has read a secret',
  'a repair of both lost certificates fails',
  'an update cuts a node off',
  'a node goes down during a hook',
  'a disk is reverted during a reprovisioning',
  'a renewal is refused',
  'an ephemeral node returns after it was forgotten',
  'a restore keeps a later retirement',
  'a restore brings back an earlier published revision',
  'a restore follows a rotation that a node has missed',
  'a closed site has other names for a due certificate',
  'a member takes over a node during its update',
  'a member takes over a rollout',
] as const;

export type Situation = (typeof situations)[number];

export class SituationCounts {
  readonly #seeds = new Map<Situation, number[]>(situations.map((situation) => [situation, []]));

  add(seed: number, reached: ReadonlySet<Situation>): void {
    for (const situation of reached) this.#seeds.get(situation)?.push(seed);
  }

  get missing(): Situation[] {
    return situations.filter((situation) => this.#seeds.get(situation)?.length === 0);
  }

  /** Returns a line for each situation, with the number of its histories and their first seeds. */
  format(): string {
    return [...this.#seeds]
      .map(([situation, seeds]) => `${String(seeds.length).padStart(4)} ${situation}: ${seeds.slice(0, 8)}\n`)
      .join('');
  }
}
