// Compares the other members' settings with this member's, and logs the differences.

import { sleep, waitAtMost } from '../../../shared/async/clock.ts';
import type { Member } from '../model/member.ts';
import type { Runtime } from '../model/runtime.ts';
import type { Membership } from './membership.ts';

/** A digest of each setting's value, by the setting's name. */
export type SettingDigests = Readonly<Record<string, string>>;

/** Each webhook is a setting of its own, named with this prefix. */
export const webhookPrefix = 'webhooks.';
/** So is each join rule. */
export const joinPrefix = 'join.';

/**
 * The parts of the setting `profiles`: the files under this name, and each secret below it. Members that report them
 * compare those that both have, so a missing secret is not a difference.
 */
export const profileParts = 'profiles/';

/** If a member is asked about a secret, this entry is "true" or "false" for whether its secrets_dir has that name. */
export const secretFile = 'secret_file';

export interface PeerSettingsOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly membership: Pick<Membership, 'view' | 'self' | 'onChange'>;
  /** True if the profiles come from the store. */
  readonly isPublishing: boolean;
  /** Returns this member's digests under a member's peer token. */
  readonly digest: (peerToken: string) => Promise<SettingDigests>;
  /** Returns another member's digests under its own peer token. */
  readonly fetch: (member: Member, secretName?: string) => Promise<SettingDigests>;
}

interface Peer {
  /** Monotonic milliseconds. */
  dueAt: number;
  digests?: SettingDigests;
  differences: readonly string[];
  /** Monotonic milliseconds. Set while the two members use different published revisions. */
  loadingSince?: number | undefined;
}

/** Secrets and keys are reloaded, so a comparison does not last. */
const refreshMs = 10_000;
const retryMs = 2_000;
const agreementPollMs = 250;
const maxLoadingMs = 120_000;

export class PeerSettings {
  readonly #options: PeerSettingsOptions;
  /** By instance ID. */
  readonly #peers = new Map<string, Peer>();

  constructor(options: PeerSettingsOptions) {
    this.#options = options;
    options.membership.onChange(() => this.#update());
  }

  /** Returns the names of the member's settings that are known to differ. */
  differences({ instance }: Member): readonly string[] {
    return this.#peers.get(instance)?.differences ?? [];
  }

  /** Returns undefined if the member has never answered. */
  hasWebhook({ instance }: Member, name: string): boolean | undefined {
    const digests = this.#peers.get(instance)?.digests;
    return digests && webhookPrefix + name in digests;
  }

  /** Compares a setting now. Returns the members whose value still differs after `waitMs`, without those that do not answer. */
  async differingMembers(setting: string, waitMs: number): Promise<string[]> {
    const { digest, fetch, clock } = this.#options;
    const endsAt = clock.monotonic() + waitMs;
    const differing = new Set<string>();
    const awaitAgreement = async (member: Member) => {
      while (differingSettings(await digest(member.peerToken), await fetch(member)).includes(setting)) {
        differing.add(member.name);
        if (clock.monotonic() >= endsAt) return;
        await sleep(clock, agreementPollMs);
      }
      differing.delete(member.name);
    };
    await waitAtMost(clock, waitMs, Promise.allSettled(this.#livePeers().map(awaitAgreement)));
    return [...differing].sort();
  }

  /** Compares settings now. Returns a line for each live member that is not shown to have the same values. */
  describeDifferences(settings: readonly string[]): Promise<string[]> {
    return this.#describe((name) => settings.includes(name));
  }

  /**
   * Returns a line for each live member that prevents publishing and stored revocations: it does not answer,
   * or one of its settings differs. The profiles do not count, because members load them at different times.
   */
  describeObstacles(): Promise<string[]> {
    return this.#describe((name) => name !== 'profiles');
  }

  /** Returns a line for each live member that is not shown to have this member's join rules. */
  describeJoinObstacles(): Promise<string[]> {
    return this.#describe((name) => name.startsWith(joinPrefix));
  }

  /** Returns a line for each live member that is not shown to be able to use a stored secret of this name. */
  describeSecretObstacles(secretName: string): Promise<string[]> {
    return this.#describe((name) => name === 'publish' || name === 'digest_key_file', secretName);
  }

  async #describe(isCompared: (name: string) => boolean, secretName?: string): Promise<string[]> {
    const { digest, fetch, membership } = this.#options;
    const lines = this.#livePeers().map(async (member) => {
      const theirs = await fetch(member, secretName).catch(() => undefined);
      if (theirs === undefined) return `member ${member.name} does not answer`;
      if (theirs[secretFile] === 'true')
        return `member ${member.name} has ${secretName} in its secrets_dir; move it out first`;
      const ours = await digest(member.peerToken);
      const names = differingSettings(ours, theirs).filter(isCompared).join(', ');
      return names ? `members ${membership.self.name} and ${member.name} differ in ${names}` : [];
    });
    return (await Promise.all(lines)).flat();
  }

  #livePeers(): Member[] {
    const { view, self } = this.#options.membership;
    return view.members.filter(({ state, instance }) => state !== 'DOWN' && instance !== self.instance);
  }

  #update(): void {
    const { clock } = this.#options;
    const live = this.#livePeers();
    for (const known of this.#peers.keys()) {
      if (!live.some(({ instance }) => instance === known)) this.#peers.delete(known);
    }
    for (const member of live) {
      const peer = this.#peers.getOrInsert(member.instance, {
        dueAt: Number.NEGATIVE_INFINITY,
        differences: [],
      });
      if (clock.monotonic() >= peer.dueAt) void this.#compare(member, peer);
    }
  }

  async #compare(member: Member, peer: Peer): Promise<void> {
    const { digest, fetch, clock, log } = this.#options;
    const before = peer.differences.join(', ');
    peer.dueAt = Number.POSITIVE_INFINITY;
    try {
      peer.digests = await fetch(member);
      peer.differences = this.#lastingDifferences(peer, await digest(member.peerToken), peer.digests);
    } catch {
      // GetStatus reports a member that cannot be reached.
      peer.dueAt = clock.monotonic() + retryMs;
      return;
    }
    peer.dueAt = clock.monotonic() + refreshMs;
    const names = peer.differences.join(', ');
    if (names === before || names === '') return;
    log.warn(
      { event: 'member_settings_differ', member: member.name, settings: peer.differences },
      `the settings of member ${member.name} differ from this member's: ${names}; give all members the same values`,
    );
  }

  /** Members load a published revision at different times, so different revisions are ignored for `maxLoadingMs`. */
  #lastingDifferences(peer: Peer, ours: SettingDigests, theirs: SettingDigests): string[] {
    const now = this.#options.clock.monotonic();
    const doBothPublish = this.#options.isPublishing && ours.publish === theirs.publish;
    const hasOtherRevision = doBothPublish && ours[profileParts] !== theirs[profileParts];
    peer.loadingSince = hasOtherRevision ? (peer.loadingSince ?? now) : undefined;
    const isLoading = peer.loadingSince !== undefined && now - peer.loadingSince < maxLoadingMs;
    return differingSettings(ours, theirs).filter((name) => !(isLoading && name === 'profiles'));
  }
}

/** Returns the names of the settings that differ. A setting that only one release knows is not compared. */
function differingSettings(ours: SettingDigests, theirs: SettingDigests): string[] {
  const isListItem = (name: string) => name.startsWith(webhookPrefix) || name.startsWith(joinPrefix);
  const isCompared = (name: string) => isListItem(name) || (name in ours && name in theirs);
  const hasParts = isCompared(profileParts);
  const names = Object.keys({ ...ours, ...theirs })
    .filter((name) => isCompared(name) && ours[name] !== theirs[name] && !(hasParts && name === 'profiles'))
    .map((name) => (name.startsWith(profileParts) ? 'profiles' : name));
  return [...new Set(names)].sort();
}
