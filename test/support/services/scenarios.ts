// Generates the machines, profiles and faults of the property test for services.

import * as fc from 'fast-check';

const daemonCount = 3;

/** `bad` cannot be loaded, and `block` cuts the node off. */
export type Content = 'one' | 'two' | 'bad' | 'block';

export interface DaemonTraits {
  /** What the machine has before Slipway: nothing, or a running daemon with the file that a profile replaces or another. */
  readonly installed: 'NO' | 'SAME_FILE' | 'OTHER_FILE';
  /** After a bad file, RESTART leaves it stopped, RELOAD keeps the old content, and SILENT also exits with 0. */
  readonly style: 'RESTART' | 'RELOAD' | 'SILENT';
  /** True if only stopping it ends a block. */
  readonly isSticky: boolean;
  /** False if its hooks do not name its systemd unit, as when they call a script. */
  readonly namesUnit: boolean;
}

export interface ServiceEntry {
  /** Changing these renames or moves the service. */
  readonly alias: 'a' | 'b';
  readonly directory: 'x' | 'y';
  readonly content: Content;
  readonly check: boolean;
  readonly rollback: boolean;
  readonly deactivate: boolean;
}

/** Has an entry, or undefined, for each daemon. */
export type Profile = readonly (ServiceEntry | undefined)[];

export interface Round {
  /** For each daemon: the changes to its entry, or what else happens to it. */
  readonly edits: readonly (ServiceEntry | Partial<ServiceEntry> | 'KEEP' | 'DROP')[];
  /** Fails one hook of one daemon, while the new files are on disk, the old ones, or both. */
  readonly fault:
    | {
        readonly daemon: number;
        readonly hook: 'activate' | 'check' | 'rollback' | 'deactivate';
        readonly when: 'NEW' | 'OLD' | 'ALWAYS';
      }
    | undefined;
  /** With the new files, `activate` of one daemon also makes systemd start or restart another one of the profile. */
  readonly dependency: { readonly from: number; readonly to: number } | undefined;
  /** The site is down until this many hooks other than checks have followed the rollback. */
  readonly outage: number | undefined;
  /** `at` selects one of the moments of the uninterrupted run. */
  readonly crash: { readonly kind: 'KILL' | 'KILL_WITH_HOOK' | 'POWER_CUT'; readonly at: number } | undefined;
}

export interface Scenario {
  readonly daemons: readonly DaemonTraits[];
  readonly rounds: readonly Round[];
}

const sometimes = <T>(value: fc.Arbitrary<T>, weight: number, otherwise: number) =>
  fc.oneof({ arbitrary: fc.constant(undefined), weight: otherwise }, { arbitrary: value, weight });
const mostly = fc.constantFrom(true, true, true, false);
const perDaemon = <T>(value: fc.Arbitrary<T>) =>
  fc.array(value, { minLength: daemonCount, maxLength: daemonCount });

const fields = {
  alias: fc.constantFrom('a', 'b'),
  directory: fc.constantFrom('x', 'y'),
  content: fc.constantFrom('one', 'two', 'one', 'two', 'one', 'two', 'bad', 'block'),
  check: fc.boolean(),
  rollback: fc.constantFrom(false, false, false, true),
  deactivate: mostly,
};

const round = fc.record({
  edits: perDaemon(
    fc.oneof(
      fc.constantFrom('KEEP', 'DROP'),
      fc.record(fields),
      fc.record({ alias: fields.alias, content: fields.content }, { requiredKeys: [] }),
    ),
  ),
  fault: sometimes(
    fc.record({
      daemon: fc.nat(daemonCount - 1),
      hook: fc.constantFrom('activate', 'check', 'rollback', 'deactivate'),
      when: fc.constantFrom('NEW', 'OLD', 'ALWAYS'),
    }),
    1,
    2,
  ),
  dependency: sometimes(fc.record({ from: fc.nat(daemonCount - 1), to: fc.nat(daemonCount - 1) }), 2, 1),
  outage: sometimes(fc.nat(16), 1, 5),
  crash: sometimes(
    fc.record({
      kind: fc.constantFrom('KILL', 'KILL', 'KILL_WITH_HOOK', 'POWER_CUT', 'POWER_CUT'),
      at: fc.nat(999),
    }),
    2,
    1,
  ),
});

export const scenarios: fc.Arbitrary<Scenario> = fc.noBias(
  fc.record({
    daemons: perDaemon(
      fc.record({
        installed: fc.constantFrom('NO', 'NO', 'SAME_FILE', 'OTHER_FILE'),
        style: fc.constantFrom('RESTART', 'RELOAD', 'SILENT'),
        isSticky: fc.boolean(),
        namesUnit: mostly,
      }),
    ),
    rounds: fc.array(round, { minLength: 1, maxLength: 6, size: 'max' }),
  }),
);

const defaultEntry: ServiceEntry = {
  alias: 'a',
  directory: 'x',
  content: 'one',
  check: true,
  rollback: false,
  deactivate: true,
};

/** The machine's own daemon stays in its directory, and a silent one needs a check, because nothing else shows its failure. */
export function edit(profile: Profile, { edits }: Round, daemons: readonly DaemonTraits[]): Profile {
  return daemons.map(({ installed, style }, index) => {
    const change = edits[index] ?? 'KEEP';
    if (change === 'KEEP') return profile[index];
    if (change === 'DROP') return undefined;
    return {
      ...(profile[index] ?? defaultEntry),
      ...change,
      ...(installed !== 'NO' && { directory: 'x' }),
      ...(style === 'SILENT' && { check: true }),
    };
  });
}
