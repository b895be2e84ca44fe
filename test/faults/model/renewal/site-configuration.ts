// The site's editable configuration and CAs, served from real profiles or by the helper.

import { generateKeyPairSync } from 'node:crypto';
import { ProfileSource } from '../../../../services/provisioner/configuration/profiles/profile-source.js';
import { loggerTo } from '../../../../shared/telemetry/logger.js';
import { FakeClock } from '../../../support/fakes/fake-clock.js';
import { writeProfiles } from '../../../support/profiles.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { type Authorities, newAuthority } from '../../simulation/issuer.js';
import { defaultSettings } from '../../simulation/provisioner.js';

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const lifetimesMs = { token: 3.5 * hourMs, tls: 3 * hourMs, ssh: 4 * hourMs };
export const identities = ['n1.example.net', 'n2.example.net', 'n3.example.net'] as const;
export const tlsDirectories = ['/etc/tls', '/srv/tls'] as const;

export interface Version {
  readonly motd: string;
  readonly names: readonly string[];
  readonly collective: string;
  readonly directory: string;
}

const first: Version = {
  motd: 'motd 0',
  names: ['a.example.net'],
  collective: 'c0',
  directory: tlsDirectories[0],
};

export class SiteConfiguration {
  readonly versions = [first];
  /** The index of the version in use. It lags while the profiles are reloaded. */
  loaded = 0;
  profiles: ProfileSource | undefined;
  readonly authorities: Authorities;
  /** The node that behaves like a released agent. Its claims and directory never change. */
  released: string | undefined;
  readonly identities: readonly string[];
  /** By node: keys that replace those of its profile from the next edit on. */
  readonly overrides: Record<string, object> = {};
  readonly #folder = temporaryDirectory();

  private constructor(authorities: Authorities, released: string | undefined, nodes: number) {
    this.identities = Array.from({ length: nodes }, (_, index) => `n${index + 1}.example.net`);
    this.authorities = authorities;
    this.released = released;
  }

  static async open(
    hasProfiles: boolean,
    released: string | undefined,
    nodes: number = identities.length,
  ): Promise<SiteConfiguration> {
    const clock = new FakeClock();
    const tls = { current: await newAuthority(clock.now()) };
    const site = new SiteConfiguration(
      { tls, ssh: { current: generateKeyPairSync('ed25519').privateKey } },
      released,
      nodes,
    );
    if (!hasProfiles) return site;
    const log = loggerTo({ write: () => {} }, { service: 'provisioner', site: 'default', level: 'error' });
    site.profiles = await ProfileSource.open(site.#write(), {
      features: { ...defaultSettings.features, nodeCa: true, sshCa: true },
      clock,
      log,
    });
    // Each edit reloads the profiles itself, and real file access would race with the fake clock.
    site.profiles.awaitReload = async () => {};
    return site;
  }

  get latest(): Version {
    return this.versions.at(-1) ?? first;
  }

  /** Returns what a version grants to one node. */
  grant(identity: string, version = this.latest): Version {
    const { collective, directory } = identity === this.released ? first : version;
    return { motd: version.motd, names: [identity, ...version.names].sort(), collective, directory };
  }

  async edit(change: Partial<Version>): Promise<void> {
    this.versions.push({ ...this.latest, ...change });
    if (this.profiles) {
      this.#write();
      // A change takes effect at the second poll.
      await this.profiles.refresh();
      await this.profiles.refresh();
    }
    this.loaded = this.versions.length - 1;
  }

  helperReply(identity: string): object {
    const { certificate: tls, ssh_host_certificate: ssh, ...rest } = this.#profile(identity);
    return { ...rest, issue_certificate: { tls, ssh } };
  }

  #profile(identity: string) {
    const { motd, names, collective, directory } = this.grant(identity);
    return {
      configuration: { 'plugin.choria.server.provision': 'false' },
      files: [
        { path: '/etc/motd', content: motd },
        { path: '/etc/issue', content: 'issue' },
      ],
      server_claims: { collectives: [collective] },
      certificate: { directory, names, lifetime: `${lifetimesMs.tls / minuteMs}m` },
      ssh_host_certificate: { lifetime: `${lifetimesMs.ssh / minuteMs}m` },
      ...this.overrides[identity],
    };
  }

  #write(): string {
    const profiles = this.identities.map((name) => ({
      name,
      match: { identity: name },
      ...this.#profile(name),
    }));
    return writeProfiles(
      JSON.stringify({ secrets_dir: 'secrets', profiles }),
      { 'secrets/password': 'planted' },
      this.#folder,
    );
  }
}
