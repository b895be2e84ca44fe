// A site with one managed node, whose agent runs from a package.

import { appendFileSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { PackagedAgent } from '../../support/e2e/packaged-agent.ts';
import { Site, timeoutMs } from './site.ts';

export const identity = 'web1.example.net';

export class ManagedNode extends PackagedAgent {
  readonly site: Site;

  static async create(): Promise<ManagedNode> {
    return await new ManagedNode(await Site.start({ SLIPWAY_CONFIRM_TIMEOUT: '5m' })).install();
  }

  private constructor(site: Site) {
    super(site.root, join(site.directory, 'agent.yaml'));
    this.site = site;
    appendFileSync(join(site.directory, 'agent.yaml'), '\nmanaged: true\n');
    onTestFinished(async ({ task }) => {
      await this.close();
      if (task.result?.state === 'fail') process.stderr.write(`${this.output.slice(-5_000)}\n`);
    });
  }

  override start(env: NodeJS.ProcessEnv = {}): void {
    super.start({
      SLIPWAY_IDENTITY: identity,
      SLIPWAY_DISCOVERY: this.site.nodes,
      SLIPWAY_LISTEN: '127.0.0.1:0',
      ...env,
    });
  }

  /** Replaces the profile, and returns the node's plan. */
  edit(settings: object) {
    const profile = {
      name: 'web',
      match: { identity },
      files: [{ path: 'role', content: 'web' }],
      ...settings,
    };
    writeFileSync(this.at('profiles'), JSON.stringify({ profiles: [profile] }));
    renameSync(this.at('profiles'), join(this.site.directory, 'profiles.yaml'));
    return this.plan();
  }

  async plan() {
    const { nodes, profilesProblem = '' } = JSON.parse((await this.site.operator('plan', '--json')).stdout);
    expect(profilesProblem).toBe('');
    return nodes[0];
  }

  /** Runs a rollout once the plan is known, and returns its exit code and output. */
  async update(): Promise<{ code: unknown; text: string }> {
    await expect
      .poll(async () => (await this.plan()).result, { timeout: timeoutMs })
      .not.toContain('UNKNOWN');
    const { code, stdout, stderr } = await this.site.operator('update', '--all', '--yes');
    return { code, text: (stdout + stderr).replaceAll(/\s+/g, ' ') };
  }

  /** Returns a service whose hooks record their runs. */
  service(name: string, label = name, hooks = ['activate']) {
    const commands = hooks.map((hook) => [hook, `echo ${label}.${hook} >>'${this.at('hooks')}'`]);
    return { paths: [this.at(name)], ...Object.fromEntries(commands) };
  }

  /** Returns the hooks that ran since the last call. */
  takeHooks(): string[] {
    const lines = existsSync(this.at('hooks'))
      ? readFileSync(this.at('hooks'), 'utf8').trim().split('\n')
      : [];
    rmSync(this.at('hooks'), { force: true });
    return lines;
  }
}
