// A site with the settings of `slipway init`, its dashboard, and real agents that each have their own profile.

import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { allPartitions } from '../../../../services/provisioner/model/partition.ts';
import { openRecordJournal } from '../../../../services/provisioner/state/store/local/record-journal.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { startUiProcess, type UiProcess } from '../../../browser/ui-process.ts';
import { MovableClock } from '../../movable-clock.ts';
import { temporaryDirectory } from '../../temporary-directory.ts';
import { Machine } from '../node-keys/machine.ts';
import { eventually } from '../node-keys/program.ts';
import { KeySite, type Settings } from '../node-keys/site.ts';
import { PackagedAgent } from '../packaged-agent.ts';

/** Longer than a test, so that no finding ends by a timeout while the views are read. */
const longTimeout = '15m';

const secretsDirectory = 'secrets';

export class Scene {
  readonly site: KeySite;
  readonly isPublishing: boolean;
  dashboard!: UiProcess;
  /** How far the date of the services is ahead. */
  aheadMs = 0;
  /** Outside the site, because the dashboard reads the clock while a restore replaces the site's files. */
  readonly #clockDirectory = mkdtempSync(join(tmpdir(), 'slipway-clock-'));
  readonly #clock: MovableClock;

  private constructor(site: KeySite, isPublishing: boolean) {
    this.isPublishing = isPublishing;
    this.site = site;
    this.#clock = new MovableClock(this.#clockDirectory);
    site.processEnv = this.#clock.env;
  }

  static async start(isPublishing: boolean): Promise<Scene> {
    const site = await KeySite.prepare(
      { helper: undefined, confirm_timeout: longTimeout },
      isPublishing ? ['--publish'] : [],
    );
    const scene = new Scene(site, isPublishing);
    await site.startDiscovery();
    await site.startProvisioner();
    if (isPublishing) await scene.publish();
    scene.dashboard = await startUiProcess(['ui', '--no-open'], { ...site.env, ...site.processEnv });
    return scene;
  }

  /** Publishes the profiles without updating a node, which has the effect of an edit on a site with files. */
  async publish(): Promise<void> {
    const flags = ['--yes', '--allow-breaking', '--match', 'none-*'];
    const { code, out, err } = await this.site.cli('apply', this.site.path('profiles.yaml'), ...flags);
    // Exit code 3 means that the filter matched no node.
    if (code !== 3) throw new Error(`exit code ${code}: ${out}${err}`);
  }

  /** Moves the date of the services, and of the agents that start later. */
  advance(ms: number): void {
    this.aheadMs += ms;
    this.#clock.advance(ms);
  }

  /**
   * Makes a stopped node's update fail with CONFIRMATION_MISSED. This needs a restart with a short timeout, because
   * {@link advance} does not affect timers.
   */
  async missConfirmation(identity: string): Promise<void> {
    const { site } = this;
    await site.restartProvisioner({ confirm_timeout: '1s' });
    await eventually(
      `a missed confirmation of ${identity}`,
      async () => (await site.record(identity))?.update?.reason === 'CONFIRMATION_MISSED',
    );
    await site.restartProvisioner({ confirm_timeout: longTimeout });
  }

  /** Returns a function that restores the site, without the disk of a stopped machine, which is in its directory. */
  async backUp(): Promise<(machine: Machine) => Promise<void>> {
    const { site } = this;
    const archive = join(temporaryDirectory(), 'site.tar.gz');
    await site.run('backup', archive, '--site', site.directory);
    return (machine) => site.restore(archive, [machine]);
  }

  /** Removes the installation from a node's record, as a crash can. The provisioner must not be running. */
  async dropInstallation(identity: string): Promise<void> {
    const directory = this.site.path('data');
    const journal = await openRecordJournal(directory, silentLogger());
    const { records } = await journal.load(allPartitions);
    const edited = records
      .filter((each) => each.identity === identity)
      .map((each) => ({ ...each, installation: undefined }));
    await journal.write({ records: edited, position: { logId: '', sequence: 0 }, partitions: [] });
    await journal.close();
  }

  async close(keep: boolean): Promise<void> {
    await this.dashboard?.stop();
    writeFileSync(this.site.path('dashboard.log'), this.dashboard?.output() ?? '');
    await this.site.close(keep);
    rmSync(this.#clockDirectory, { recursive: true });
  }
}

/** The machine's hooks wait while it has the file `hold`, and fail while it has `HOOK.broken`. */
export class SceneNode {
  readonly identity: string;
  /** While it is true, an edit on a publishing site is left for the advice to publish. */
  isBeingRepaired = false;
  hasUnpublishedEdit = false;
  readonly #scene: Scene;
  readonly #machines: Machine[] = [];
  #packaged: PackagedAgent | undefined;

  constructor(scene: Scene, identity: string) {
    this.#scene = scene;
    this.identity = identity;
  }

  /** The machine that booted first. */
  get machine(): Machine {
    return this.#machines[0] as Machine;
  }

  /** The machine that booted last. */
  get newcomer(): Machine {
    return this.#machines.at(-1) as Machine;
  }

  /** Prepares another machine with the node's name and an empty disk. */
  async prepare(settings: Settings = {}): Promise<Machine> {
    const machine = await Machine.prepare(this.#scene.site, this.identity, settings);
    mkdirSync(machine.path(), { recursive: true });
    const hook = (name: string) =>
      `while [ -e ${machine.path('hold')} ]; do sleep 0.1; done; test ! -e ${machine.path(`${name}.broken`)}`;
    const hooks = { activate: hook('activate'), rollback: hook('rollback'), timeout: longTimeout };
    this.#scene.site.configure(machine.disk, settings.managed ? {} : { hooks });
    this.#machines.push(machine);
    return machine;
  }

  /** Prepares a managed machine whose agent can replace itself. */
  async installPackage(): Promise<PackagedAgent> {
    const machine = await this.prepare({ managed: true });
    this.#packaged = new PackagedAgent(machine.path(), `${machine.path()}.yaml`);
    return await this.#packaged.install();
  }

  get packagedAgent(): PackagedAgent {
    if (this.#packaged === undefined) throw new Error('the node has no package');
    return this.#packaged;
  }

  async boot(settings: Settings = {}): Promise<void> {
    await this.start(await this.prepare(settings));
  }

  async start(machine = this.machine): Promise<void> {
    await machine.start({}, this.#scene.aheadMs);
  }

  /** Resolves when the node is well and current. */
  async provision(profile: Settings = {}, settings: Settings = {}): Promise<void> {
    await this.setProfile(profile);
    await this.boot(settings);
    await eventually(`a current ${this.identity}`, async () => {
      const record = await this.#scene.site.record(this.identity);
      return record?.health === 'WELL' && record.installation?.condition === 'CURRENT';
    });
  }

  /** Replaces the node's profile, which by default has a certificate and a motd, and waits until it is loaded. */
  async setProfile(changes: Settings = {}): Promise<void> {
    const { identity } = this;
    const { site } = this.#scene;
    const file = site.path('profiles.yaml');
    const others = parse(readFileSync(file, 'utf8')).profiles.filter(
      ({ name }: Settings) => name !== identity,
    );
    const isDeclined = 'refuse' in changes || 'shutdown' in changes;
    const content = isDeclined ? {} : { certificate: { directory: 'tls' }, ...motd('first') };
    const own = { name: identity, match: { identity }, ...content, ...changes };
    writeFileSync(`${file}.new`, stringify({ secrets_dir: secretsDirectory, profiles: [...others, own] }));
    renameSync(`${file}.new`, file);
    // A plan waits for the reload.
    if (!this.#scene.isPublishing) await site.run('plan', '--match', identity);
    else if (this.isBeingRepaired) this.hasUnpublishedEdit = true;
    else await this.#scene.publish();
  }

  setSecret(name: string, value: string): void {
    const directory = this.#scene.site.path(secretsDirectory);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, name), value, { mode: 0o600 });
  }

  /** Creates or removes one of the files that control the hooks. */
  setFlag(name: 'hold' | 'activate.broken' | 'rollback.broken', isSet = true): void {
    if (isSet) writeFileSync(this.machine.path(name), '');
    else rmSync(this.machine.path(name), { force: true });
  }

  /** Switches the machines off, and removes the node from the site. */
  async remove(): Promise<void> {
    await this.#packaged?.close();
    for (const machine of this.#machines) {
      rmSync(machine.path('hold'), { force: true });
      await machine.agent?.end();
    }
    await this.#scene.site.cli('identity', 'forget', this.identity);
  }
}

export function motd(content: string): Settings {
  return { files: [{ path: 'motd', content }] };
}
