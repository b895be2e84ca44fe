// A site that was installed by the guide's commands, with its pods in Docker and two real agents.

import { randomBytes, X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ApiServer } from '../../support/kubernetes/api-server.ts';
import { MovableClock } from '../../support/movable-clock.ts';
import { boot } from '../agent.ts';
import { DockerCluster } from './docker-cluster.ts';
import { applySecrets, guide, Workstation } from './workstation.ts';

export const patiently = { timeout: 180_000, interval: 500 };
export const nodes = ['web-1', 'web-2'] as const;

const profiles = [
  {
    name: 'web',
    match: { identity: 'web-*' },
    certificate: { directory: 'tls', lifetime: '10h' },
    secrets: ['shared', 'own'],
    files: [{ path: 'secrets', content: '{{ secrets.shared }} {{ secrets.own }}' }],
  },
  // This file makes the store larger than a Secret.
  { name: 'large', match: { identity: 'large' }, files: [{ path: 'large', source: 'large.txt' }] },
];

export class RunningSite {
  readonly operator: Workstation;
  readonly cluster: DockerCluster;
  readonly clock: MovableClock;
  readonly #stops = new Map<string, () => Promise<void>>();
  #userData = '';

  /** Creates the site's directory and namespace. With several replicas, the caller adds the database's Secret. */
  static async create(server: ApiServer, replicas = 1, hasHelper = false): Promise<RunningSite> {
    const operator = new Workstation(server);
    const path = join(operator.home, 'clock');
    mkdirSync(path);
    const clock = new MovableClock(path);
    const withClock = (env: object) => ({
      extraEnv: Object.entries({ ...clock.env, ...env }).map(([name, value]) => ({ name, value })),
      extraVolumes: [{ name: 'clock', hostPath: { path } }],
      extraVolumeMounts: [{ name: 'clock', mountPath: path }],
    });
    await operator.createSite(
      {
        image: { tag: 'latest' },
        service: { type: 'LoadBalancer' },
        postgres: { secret: replicas > 1 ? 'slipway-postgres' : '' },
        discovery: withClock({ SLIPWAY_REPORT_INTERVAL: '1s', SLIPWAY_CHECK_IN_INTERVAL: '2s' }),
        provisioner: { ...withClock({}), replicas, secretDirectories: ['own'] },
        dashboard: { enabled: true },
      },
      hasHelper,
    );
    return new RunningSite(operator, await DockerCluster.create(operator), clock);
  }

  private constructor(operator: Workstation, cluster: DockerCluster, clock: MovableClock) {
    this.operator = operator;
    this.cluster = cluster;
    this.clock = clock;
  }

  /** Installs the chart, adds secrets to the running pods, publishes the profiles and provisions the nodes. */
  async install(): Promise<void> {
    const { operator } = this;
    await operator.run(guide('helm install'));
    await this.cluster.sync();
    await this.output('identity', 'open', '--yes');
    operator.write('secrets/shared', 'for-all');
    for (const name of nodes) operator.write(`secrets/own/${name}`, `for-${name}`);
    await this.refreshSecrets();
    operator.write('large.txt', randomBytes(1_500_000).toString('base64'));
    operator.write('profiles.yaml', JSON.stringify({ secrets_dir: 'secrets', profiles }));
    await this.output('apply', operator.site, '--yes');
    this.#userData = await this.output('user-data', '--uses', '3');
    for (const name of nodes) this.switchOn(name);
    for (const name of nodes) {
      await expect.poll(() => this.output('fleet', '--state', 'confirmed'), patiently).toContain(name);
      expect(this.read(name, 'secrets')).toBe(`for-all for-${name}`);
    }
  }

  async refreshSecrets(): Promise<void> {
    await this.operator.run(applySecrets);
    await this.cluster.sync();
  }

  /** Runs the guide's commands that load a restored store, with Docker in place of kubectl's rollout and exec. */
  async loadStore(flags = ''): Promise<void> {
    const [prepare = '', load = ''] = guide('load-store').split(/^kubectl rollout status .*$/m);
    await this.operator.run(prepare);
    await this.cluster.sync();
    const local = load.replace(
      /kubectl exec -i (\S+) --/,
      (_, name) => `docker exec -i ${this.cluster.pod(name).id}`,
    );
    await this.operator.run(local.replace('load-store', `load-store ${flags}`));
    await this.cluster.sync();
  }

  /** Returns the output of a command that must succeed. */
  async output(...args: string[]): Promise<string> {
    const { code, out, err } = await this.operator.slipway(...args);
    expect(code, out + err).toBe(0);
    return out;
  }

  switchOn(name: string): void {
    const root = join(this.operator.home, name);
    mkdirSync(root, { recursive: true });
    this.#stops.set(name, boot(root, this.#userData, this.clock, name));
  }

  async switchOff(name: string): Promise<void> {
    await this.#stops.get(name)?.();
  }

  /** Returns a file that a node has received. */
  read(name: string, path: string): string {
    return readFileSync(join(this.operator.home, name, 'node', path), 'utf8');
  }

  certificate(name: string): X509Certificate {
    return new X509Certificate(this.read(name, 'tls/cert.pem'));
  }
}
