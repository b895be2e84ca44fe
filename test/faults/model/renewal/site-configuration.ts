// The site's editable configuration and CAs, served from real profiles or by the helper.

import { generateKeyPairSync } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { join } from 'node:path';
import { ProfileSource } from '../../../../services/provisioner/content/profiles/profile-source.ts';
import { loggerTo } from '../../../../shared/telemetry/logger.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { FakeClock } from '../../../support/fakes/fake-clock.ts';
import { writeProfiles } from '../../../support/profiles.ts';
import { DirectoryDisk, memoryDirectory } from '../../simulation/directory-disk.ts';
import { type Authorities, newAuthority } from '../../simulation/issuer.ts';
import { defaultSettings } from '../../simulation/provisioner.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { CaFiles, type CaKind } from './ca-files.ts';
import { paths, tlsDirectories } from './paths.ts';
import { PublishedProfiles } from './published-profiles.ts';

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const lifetimesMs = { token: 3.5 * hourMs, tls: 3 * hourMs, ssh: 4 * hourMs };
export const identities = ['n1.example.net', 'n2.example.net', 'n3.example.net'] as const;
/** Every version of the secret starts with this. */
export const secretPrefix = 'planted-secret-';

export interface Version {
  readonly motd: string;
  readonly names: readonly string[];
  readonly collective: string;
  readonly directory: string;
  readonly password: string | undefined;
  /** The node that its profile or the helper refuses. */
  readonly refused: string | undefined;
  /** The node that the firewall's rules cut off from the site, or empty text. */
  readonly blocked: string;
}

const first: Version = {
  motd: 'motd 0',
  names: ['a.example.net'],
  collective: 'c0',
  directory: tlsDirectories[0],
  password: `${secretPrefix}0`,
  refused: undefined,
  blocked: '',
};

export class SiteConfiguration {
  readonly versions = [first];
  /** The index of the version in use. It lags while the profiles are reloaded. */
  loaded = 0;
  profiles: ProfileSource | undefined;
  readonly authorities: Authorities;
  readonly caFiles = new CaFiles();
  /** The node whose agent is too old to be configured. */
  oldAgent: string | undefined;
  readonly identities: readonly string[];
  /** By node: keys that replace those of its profile from the next edit on. */
  readonly overrides: Record<string, object> = {};
  /** The nodes that run the proxy. It has two named certificates and, with profiles, the secret. */
  proxies: readonly string[] = [];
  /** When each CA in use was rotated in, in monotonic milliseconds. A CA that was replaced by hand has no entry. */
  readonly rotatedAt = new Map<CaKind, number>();
  /** True from a restore that the provisioner can detect until the operator opens enrolment. */
  isClosed = false;
  #hasSecrets = false;
  #published: PublishedProfiles<Version> | undefined;
  readonly #folder = memoryDirectory();
  readonly #disks = memoryDirectory();

  private constructor(authorities: Authorities, nodes: number) {
    this.identities = Array.from({ length: nodes }, (_, index) => `n${index + 1}.example.net`);
    this.authorities = authorities;
  }

  static async open(
    hasProfiles: boolean,
    nodes: number = identities.length,
    proxies: readonly string[] = [],
    isPublished = false,
  ): Promise<SiteConfiguration> {
    const clock = new FakeClock();
    const tls = { current: await newAuthority(clock.now()) };
    const site = new SiteConfiguration(
      { tls, ssh: { current: generateKeyPairSync('ed25519').privateKey } },
      nodes,
    );
    site.proxies = proxies;
    site.#hasSecrets = hasProfiles;
    if (!hasProfiles) return site;
    const log = loggerTo({ write: () => {} }, { service: 'provisioner', site: 'default', level: 'error' });
    const options = { features: { ...defaultSettings.features, nodeCa: true, sshCa: true }, clock, log };
    if (isPublished) site.#published = await PublishedProfiles.open(join(site.#folder, 'secrets'), options);
    site.profiles = site.#published?.source ?? (await ProfileSource.open(site.#write(), options));
    await site.profiles.useDigestKey(async () => new Secret('k'.repeat(32)));
    // A source has one listener, but the members of a cluster share this one.
    const changes = new EventEmitter().setMaxListeners(0);
    site.profiles.onChange(() => changes.emit('change'));
    site.profiles.onChange = (listener) => changes.on('change', listener);
    // Each edit reloads the profiles itself, and real file access would race with the fake clock.
    site.profiles.awaitReload = async () => {};
    return site;
  }

  get latest(): Version {
    return this.versions.at(-1) ?? first;
  }

  /** Returns what a version grants to one node. */
  grant(identity: string, version = this.latest): Version {
    const password = this.#hasSecrets && this.proxies.includes(identity) ? version.password : undefined;
    return { ...version, names: [identity, ...version.names].sort(), password };
  }

  diskOf(identity: string): DirectoryDisk {
    return new DirectoryDisk(join(this.#disks, identity));
  }

  /** Replaces a CA's files, without approving it. */
  async replaceCa(kind: CaKind, now: number): Promise<void> {
    if (kind === 'TLS_CERTIFICATE') this.authorities.tls.current = await newAuthority(now);
    else this.authorities.ssh.current = generateKeyPairSync('ed25519').privateKey;
    this.rotatedAt.delete(kind);
  }

  /** Publishes the first revision, if the site publishes its profiles. */
  async connect(simulation: Simulation): Promise<void> {
    this.#published?.connect(simulation);
    if (this.#published) await this.#save();
  }

  async edit(change: Partial<Version>): Promise<void> {
    this.versions.push({ ...this.latest, ...change });
    await this.#save();
  }

  /**
   * Follows a restore of the store, which has the profiles if they are published.
   *
   * @param files the version of the site's directory, if that was restored too
   * @returns true if the store has brought back other profiles
   */
  async restore(files: Version | undefined): Promise<boolean> {
    if (this.#published === undefined) {
      if (files !== undefined) await this.edit(files);
      return false;
    }
    const before = this.#published.inUse;
    await this.#published.source.refresh();
    this.versions.push({ ...this.#published.inUse, password: (files ?? this.latest).password });
    this.#write();
    await this.#reload();
    return this.#published.inUse !== before;
  }

  async #save(): Promise<void> {
    const path = this.profiles && this.#write();
    if (path !== undefined) await this.#published?.publish(path, this.latest);
    await this.#reload();
  }

  async #reload(): Promise<void> {
    // A change of a file takes effect at the second poll.
    await this.profiles?.refresh();
    await this.profiles?.refresh();
    this.loaded = this.versions.length - 1;
  }

  helperReply(identity: string): object {
    if (identity === this.latest.refused) return { refuse: true };
    const { certificate: tls, ssh_host_certificate: ssh, certificates, ...rest } = this.#profile(identity);
    return { ...rest, issue_certificate: { tls, ssh, certificates } };
  }

  #profile(identity: string) {
    const { motd, names, collective, directory, password, blocked } = this.grant(identity);
    const disk = this.diskOf(identity);
    const files = [
      { path: disk.absolute(paths.motd), content: motd },
      { path: disk.absolute(paths.issue), content: 'issue' },
    ];
    if (blocked === identity) files.push({ path: disk.absolute(paths.firewall), content: 'drop' });
    if (password) files.push({ path: disk.absolute(paths.password), content: '{{ secrets.password }}' });
    const certificates = [
      // It outlasts a history, so no regular renewal hides a repair or a rotation that never happens.
      { bundle: disk.absolute(paths.siteCertificate), names, lifetime: '30d' },
      { bundle: disk.absolute(paths.clientCertificate), usage: 'client', lifetime: '6h' },
    ];
    return {
      configuration: { 'plugin.choria.server.provision': 'false' },
      secrets: password ? 'password' : undefined,
      files,
      server_claims: { collectives: [collective] },
      certificate: { directory: disk.absolute(directory), names, lifetime: `${lifetimesMs.tls / minuteMs}m` },
      certificates: this.proxies.includes(identity) ? certificates : undefined,
      ssh_host_certificate: {
        directory: disk.absolute('etc/ssh'),
        lifetime: `${lifetimesMs.ssh / minuteMs}m`,
      },
      ...this.overrides[identity],
    };
  }

  #write(): string {
    const profiles = this.identities.map((name) => ({
      name,
      match: { identity: name },
      ...(name === this.latest.refused ? { refuse: 'not in the inventory' } : this.#profile(name)),
    }));
    return writeProfiles(
      JSON.stringify({ secrets_dir: 'secrets', profiles }),
      { 'secrets/password': this.latest.password ?? '' },
      this.#folder,
    );
  }
}
