// A real agent with a profile of its own: a motd, a TLS certificate for "web" and an SSH host certificate for "sshd".

import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import { formatSshKey, parseSshCertificate, sshStrings } from '../../../../shared/trust/ssh.ts';
import { Machine } from './machine.ts';
import { eventually } from './program.ts';
import { collect, type KeySite, type Settings } from './site.ts';

/** The provisioner's settings. Without a helper, a node is deferred until its profile has been loaded. */
export const profilesOnly = { node_keys: 'required', helper: undefined };

export const sshCertificateFile = 'ssh/ssh_host_ed25519_key-cert.pub';
const hostKeyFile = 'ssh/ssh_host_ed25519_key.pub';

export class ProfiledNode {
  readonly identity: string;
  readonly machine: Machine;
  readonly #site: KeySite;

  private constructor(site: KeySite, machine: Machine) {
    this.#site = site;
    this.machine = machine;
    this.identity = machine.identity;
  }

  /** Resolves when the node is current. A service's hook fails while the machine has the file SERVICE.broken. */
  static async provision(
    site: KeySite,
    identity: string,
    profile: Settings = {},
    settings: Settings = {},
  ): Promise<ProfiledNode> {
    const machine = await Machine.prepare(site, identity, settings);
    const node = new ProfiledNode(site, machine);
    node.#changeProfile({
      certificate: { directory: 'tls' },
      ssh_host_certificate: { directory: 'ssh' },
      files: [{ path: 'motd', content: 'first' }],
      ...profile,
    });
    for (const directory of ['node/ssh', 'facts']) mkdirSync(machine.path(directory), { recursive: true });
    node.replaceHostKey();
    const service = (name: string, directory: string) => ({
      paths: [node.path(directory)],
      activate: `echo ${name} >>${machine.path('hooks')}; test ! -e ${machine.path(`${name}.broken`)}`,
      rollback: 'true',
    });
    const services = { web: service('web', 'tls'), sshd: service('sshd', 'ssh') };
    await machine.start({ services, facts_dir: machine.path('facts') });
    await site.confirmed(identity);
    await node.becomes('CURRENT');
    writeFileSync(machine.path('hooks'), '');
    return node;
  }

  /** Changes the profile, and waits until the plan lists the new motd. */
  async edit(motd: string, profile: Settings = {}): Promise<void> {
    this.#changeProfile({ files: [{ path: 'motd', content: motd }], ...profile });
    await eventually(`a changed plan for ${this.identity}`, async () =>
      (await this.plan())?.changed.some((path) => path.endsWith('motd')),
    );
  }

  /** Runs `slipway update`, and waits until the node is current. */
  async update(...flags: readonly string[]): Promise<void> {
    await this.#site.run('update', this.identity, ...flags);
    await this.becomes('CURRENT');
  }

  async plan() {
    return (await collect(this.#site.client.plan({ match: this.identity })))[0];
  }

  async becomes(condition: 'CURRENT' | 'OUTDATED' | 'MODIFIED' | 'UNKNOWN'): Promise<void> {
    await eventually(
      `the condition ${condition} of ${this.identity}`,
      async () => (await this.#site.record(this.identity))?.installation?.condition === condition,
    );
  }

  /** Calls `trigger`, and waits for the confirmation of a renewal that is not in the event log yet. */
  async renews(trigger: () => unknown = () => {}): Promise<void> {
    const count = async () =>
      (await this.#site.events('UPDATE_CONFIRMED', this.identity)).filter(
        ({ updateConfirmed }) => updateConfirmed.renewal,
      ).length;
    const before = await count();
    await trigger();
    await eventually(`a renewal of ${this.identity}`, async () => (await count()) > before);
  }

  /** Writes only the public key, because the agent never reads the private one. */
  replaceHostKey(): void {
    writeFileSync(
      this.path(hostKeyFile),
      `ssh-ed25519 ${sshStrings('ssh-ed25519', randomBytes(32)).toString('base64')}`,
    );
  }

  /** Resolves a path from the agent's config_dir. */
  path(file: string): string {
    return this.machine.path(`node/${file}`);
  }

  read(file: string): string {
    return readFileSync(this.path(file), 'utf8');
  }

  /** The services that have been activated since provisioning, in order. */
  get hooks(): string[] {
    return readFileSync(this.machine.path('hooks'), 'utf8').split('\n').slice(0, -1);
  }

  get certificates(): { readonly tls: string; readonly ssh: string } {
    return { tls: this.read('tls/cert.pem'), ssh: this.read(sshCertificateFile) };
  }

  /** True if both certificates are for the installed keys. */
  get keysMatch(): boolean {
    const { tls, ssh } = this.certificates;
    return (
      new X509Certificate(tls).checkPrivateKey(createPrivateKey(this.read('tls/key.pem'))) &&
      formatSshKey(parseSshCertificate(ssh).key) === this.read(hostKeyFile)
    );
  }

  #changeProfile(changes: Settings): void {
    const { identity } = this;
    const file = this.#site.path('profiles.yaml');
    const all: Settings[] = parse(readFileSync(file, 'utf8')).profiles;
    const own = all.find(({ name }) => name === identity) ?? { name: identity, match: { identity } };
    writeFileSync(
      `${file}.new`,
      stringify({ profiles: [...all.filter((each) => each !== own), { ...own, ...changes }] }),
    );
    renameSync(`${file}.new`, file);
  }
}
