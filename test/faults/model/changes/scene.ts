// Builds a simulated site that publishes its profiles, and lets a test add machines and cause faults.

import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { toConfigureRequest } from '../../../../services/provisioner/cycle/node-client/convert.ts';
import { type NodeAgent, NodeCallError } from '../../../../services/provisioner/model/node-agent.ts';
import { isActive } from '../../../../services/provisioner/updates/rollouts/rollout.ts';
import { sleep } from '../../../../shared/async/clock.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { DirectoryDisk, memoryDirectory } from '../../simulation/directory-disk.ts';
import { LinuxMachine } from '../../simulation/linux-machine.ts';
import type { SimulatedProvisioner } from '../../simulation/provisioner.ts';
import { simulateRunDates } from '../../simulation/run-dates.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { SimulatedStorage } from '../../simulation/storage.ts';
import { Operator } from '../renewal/operator.ts';
import { Admin } from './admin.ts';
import { watchBackoffs } from './backoff-rule.ts';
import { firstRevision, helperReplyOf, paths } from './content.ts';
import { checkFailuresCount } from './failure-rules.ts';
import { Ledger, reloadMs } from './ledger.ts';
import { Observer } from './observer.ts';
import { checkEvents, checkLatestChange } from './outcome-rules.ts';
import { checkReturnedNodes } from './return-rule.ts';
import { checkNamedEffects } from './undo-rules.ts';

export interface SceneOptions {
  readonly nodes: readonly string[];
  readonly isCluster?: boolean;
  /** The helper serves `legacy*`, and defers the other machines that have no profile. */
  readonly hasHelper?: boolean;
  /** Returns how long a run waits between Configure and Restart, which lets updates overlap. Default: 5 s. */
  readonly restartDelayMs?: () => number;
}

const rolloutPollMs = 1_000;
/** Covers a check-in, and the scan that returns an absent node to its rollout. */
const catchUpMs = 80_000;
const maxWaitMs = 30 * 60_000;

export class Scene {
  readonly ledger = new Ledger(() => this.simulation.clock);
  readonly observer = new Observer(this.ledger, (instance) => this.#processOf(instance)?.name);
  simulation!: Simulation;
  admin!: Admin;
  readonly #disks = memoryDirectory();
  readonly #secrets = memoryDirectory();
  readonly #operators: Operator[] = [];
  /** When a process was last killed, unless the site has settled since. */
  #killedAt: number | undefined;

  /** Returns a site whose nodes have confirmed the first revision. */
  static async open({
    nodes,
    isCluster,
    hasHelper = false,
    restartDelayMs = () => 5_000,
  }: SceneOptions): Promise<Scene> {
    const scene = new Scene();
    const { ledger, observer } = scene;
    const simulation = await Simulation.open({
      nodeKeys: true,
      features: { files: true },
      isLongRunning: true,
      isCluster,
      storage: new SimulatedStorage(),
      settings: {
        publish: true,
        ...(!hasHelper && { helper: undefined }),
        secrets_dir: scene.#secrets,
        update_catch_up: 30 * 86_400_000,
      },
      decide: ({ identity }) => helperReplyOf(identity, ledger.helperText, scene.#disks),
      wrapAgent: (agent) => scene.#observed(agent, restartDelayMs),
      onServing: (provisioner, opened) => {
        const operator = new Operator(provisioner, opened, undefined, rolloutPollMs);
        scene.#operators.push(operator);
        provisioner.startPublishing(operator);
      },
      onStored: (space, value) => observer.onStored(space, value),
    });
    scene.simulation = simulation;
    scene.admin = new Admin(simulation, ledger, scene.#disks);
    const dateRun = simulateRunDates(simulation);
    simulation.history.onEvent = (event) => {
      dateRun(event);
      observer.onEvent(event);
    };
    scene.setSecret('secret 0');
    await scene.until(() => simulation.isAllUp, 'the members');
    await simulation.advance(2 * reloadMs);
    expect(await scene.admin.apply(firstRevision)).toMatchObject({ publication: 'NEW' });
    for (const name of nodes) await scene.addMachine(name);
    await scene.until(() => simulation.nodes.every((node) => simulation.confirmed(node)), 'the first nodes');
    await simulation.advance(reloadMs);
    ledger.lines.length = 0;
    watchBackoffs(ledger, simulation);
    return scene;
  }

  get operator(): Operator {
    return (
      this.#operators.find(({ provisioner }) => !provisioner.proc.hasExited) ??
      expect.fail('the site is down')
    );
  }

  async addMachine(identity: string): Promise<void> {
    const { simulation, ledger, observer } = this;
    // Signing takes real time, during which pending work would get ahead by a varying amount.
    await simulation.advance(0);
    const token = await simulation.site.keys.token(Math.floor(simulation.clock.now() / 1_000), {
      maxUses: 1,
    });
    const disk = new DirectoryDisk(join(this.#disks, identity));
    const services = { app: { paths: [paths.service], activate: () => observer.runHook(identity) } };
    const machine = new LinuxMachine({
      disk,
      services,
      probe: async () => undefined,
      faults: simulation.faults,
    });
    ledger.note(`${identity} boots`);
    ledger.disks.set(identity, disk);
    ledger.bootedAt.set(identity, ledger.now);
    simulation.addNode(identity, new Secret(token), machine).start();
  }

  switchOff(identity: string, downMs: number): void {
    const { simulation, ledger, observer } = this;
    const until = ledger.now + downMs;
    const isUpdating = [...observer.updates.values()].some((each) => each.identity === identity);
    const isBooting = !ledger.deliveriesTo(identity).some(({ hook }) => hook?.hasPassed);
    ledger.note(`${identity} is off for ${downMs} ms`);
    if (isUpdating || isBooting) ledger.disturbances.push({ kind: 'UNANSWERED', until });
    ledger.offUntil.set(identity, Math.max(until, ledger.offUntil.get(identity) ?? 0));
    simulation.nodes.find((node) => node.identity === identity)?.crash({ downMs });
  }

  /** Switches a machine off for good. */
  remove(identity: string): void {
    const { simulation, ledger } = this;
    ledger.note(`${identity} has gone`);
    ledger.offUntil.set(identity, Number.POSITIVE_INFINITY);
    simulation.nodes.find((node) => node.identity === identity)?.vanish();
  }

  /** @param text undefined for a reply without files */
  setHelperText(text: string | undefined): void {
    this.ledger.note(`the helper now replies with ${text ?? 'no files'}`);
    this.ledger.helperText = text;
  }

  setSecret(value: string): void {
    const { ledger } = this;
    ledger.note(`the secret is now "${value}"`);
    writeFileSync(join(this.#secrets, 'password'), value, { mode: 0o600 });
    ledger.secrets.push({ value, at: ledger.now });
    ledger.disturbances.push({ kind: 'SECRET', until: ledger.now + reloadMs });
  }

  /** Each member is told, because the simulated members poll the stored pause only once a minute. */
  pause(): void {
    if (!this.simulation.provisioner?.isServing) return;
    this.ledger.disturbances.push({ kind: 'PAUSE', until: Number.POSITIVE_INFINITY });
    for (const { pause } of this.#running) void pause.pause('admin', 'maintenance');
  }

  resume(): void {
    const { ledger } = this;
    if (!this.simulation.provisioner?.isServing) return;
    for (const each of ledger.disturbances)
      if (each.kind === 'PAUSE') each.until = Math.min(each.until, ledger.now);
    for (const { pause } of this.#running) void pause.resume('admin', 'done');
  }

  /** Kills the process that drives the newest unfinished change, or else the one that the admin uses. */
  killDriver(downMs: number): void {
    const { simulation, ledger, observer } = this;
    const change = [...observer.changes.values()].findLast(({ id }) => this.#isUnfinished(id));
    const driver =
      this.#running.find(({ instance }) => instance === change?.driver) ?? simulation.provisioner;
    if (driver === undefined) return;
    ledger.note(`${driver.name ?? 'the provisioner'} is killed for ${downMs} ms`);
    this.#killedAt = ledger.now;
    if (change?.phase === 'PUBLISHING' && change.driver === driver.instance) {
      const hasPublished = ledger.current?.id === change.id;
      const isAnnounced = simulation.history.events.some((event) => Object(event).change === change.id);
      ledger.reach('a process is killed before a stored change has published', !hasPublished);
      ledger.reach('a process is killed between a publication and its event', hasPublished && !isAnnounced);
    }
    if (driver.name === undefined) simulation.crashProvisioner(downMs);
    else simulation.crashMember(driver.name, downMs);
  }

  /** Restarts the site with a copy of its store, as after a database's restore. */
  async restore(): Promise<void> {
    const { simulation, ledger } = this;
    simulation.crashProvisioner();
    ledger.disturbances.push({ kind: 'RESTORE', until: ledger.now });
    simulation.storage = (await simulation.storage?.copy()) ?? expect.fail();
    simulation.storage.logId = randomUUID();
  }

  /** Waits until every process and node is up and no change runs, and then checks the outcome. */
  async settle(): Promise<void> {
    const { simulation, ledger } = this;
    ledger.note('the site settles');
    await this.until(() => simulation.isAllUp, 'the restarts');
    await this.untilServing();
    this.resume();
    const allOnAt = Math.max(...[...ledger.offUntil.values()].filter(Number.isFinite));
    // A process that was down has missed the check-ins of the nodes that returned meanwhile.
    const wasInterrupted = this.#killedAt !== undefined && this.#killedAt < allOnAt + catchUpMs;
    this.#killedAt = undefined;
    const catchUpFrom = wasInterrupted ? Math.max(allOnAt, ledger.now) : allOnAt;
    await simulation.advance(Math.max(0, catchUpFrom + catchUpMs - ledger.now));
    await this.until(() => this.#isAtRest, 'the end of every change');
    const { changes } = await this.admin.history();
    checkLatestChange(ledger, (id) => changes.find((each) => each.id === id)?.result);
    for (const listed of changes) {
      const change = ledger.intents.get(listed.id) ?? expect.fail();
      checkFailuresCount(ledger, change, listed);
      checkNamedEffects(ledger, change, listed);
    }
    checkReturnedNodes(ledger);
    checkEvents(ledger, simulation.history.events);
    await this.admin.checkAdvice();
    expect([...ledger.violations, ...simulation.errors], ledger.lines.join('\n')).toEqual([]);
  }

  /** Waits until a running process owns every node. */
  untilServing(): Promise<void> {
    const { simulation } = this;
    return this.until(
      () => simulation.nodes.every(({ identity }) => simulation.ownerOf(identity)?.isServing),
      'a takeover',
    );
  }

  async until(condition: () => boolean, what: string): Promise<void> {
    await this.simulation.until(condition, maxWaitMs, what).catch((cause: unknown) => {
      throw new Error(`timed out waiting for ${what}\n${this.ledger.lines.join('\n')}`, { cause });
    });
  }

  get #isAtRest(): boolean {
    const { simulation, ledger, observer } = this;
    const hasWork = simulation.nodes.some((node) => {
      const last = ledger.deliveriesTo(node.identity).at(-1);
      if (node.isGone || last?.update !== undefined) return false;
      if (last?.hook?.hasPassed) return !simulation.confirmed(node);
      const { config } = ledger.wanted(ledger.current?.revision ?? firstRevision, node.identity);
      return config !== undefined && (last?.hook === undefined || last.content.config !== config);
    });
    return (
      simulation.isAllUp &&
      !hasWork &&
      observer.updates.size === 0 &&
      ![...observer.changes.keys()].some((id) => this.#isUnfinished(id)) &&
      ![...observer.rollouts.values()].some(isActive)
    );
  }

  #isUnfinished(id: string): boolean {
    if (this.observer.changes.get(id)?.phase === 'ENDED') return false;
    // The site deletes a change that has not published.
    return (
      this.simulation.keyedStore.peek('changes', id) !== undefined ||
      this.ledger.accepted.some((each) => each.id === id)
    );
  }

  get #running(): SimulatedProvisioner[] {
    return this.simulation.provisioners.filter(({ proc }) => !proc.hasExited);
  }

  #processOf(instance: string): SimulatedProvisioner | undefined {
    return this.simulation.provisioners.find((each) => each.instance === instance);
  }

  #observed(agent: NodeAgent, restartDelayMs: () => number): NodeAgent {
    return {
      ...agent,
      configure: async (caller, configuration, limits) => {
        const files = toConfigureRequest(configuration).files?.items ?? [];
        const sent = (suffix: string) => files.find(({ path }) => path.endsWith(suffix))?.content.toString();
        const content = { config: sent(paths.config), password: sent(paths.password) };
        this.observer.onConfigure(caller.identity, caller.runId, content);
        return await agent.configure(caller, configuration, limits).catch((error: unknown) => {
          if (isRejection(error)) this.observer.onRejected(caller.identity, caller.runId);
          throw error;
        });
      },
      restart: async (caller, splay, limits) => {
        await sleep(this.simulation.clock, restartDelayMs(), limits.signal);
        return await agent.restart(caller, splay, limits);
      },
    };
  }
}

function isRejection(error: unknown): boolean {
  return (
    error instanceof NodeCallError && 'code' in error.failure && error.failure.code === 'INVALID_ARGUMENT'
  );
}
