// Stands in for the controllers, the kubelet and cluster DNS: runs the workloads of a namespace on a Docker network.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import type { Secret, Service, Workload } from './objects.ts';
import { docker, Pod } from './pod.ts';
import { siteHost, type Workstation } from './workstation.ts';

/** Reserved for tests of networks (RFC 2544). */
const subnet = '198.18.74';

/** The address at which pods reach this host. */
export const gateway = `${subnet}.1`;

export class DockerCluster {
  readonly #workstation: Workstation;
  readonly #network = `slipway-${randomBytes(4).toString('hex')}`;
  readonly #pods = new Map<string, Pod>();
  #lastAddress = 1;

  /** The cluster is removed after the test. */
  static async create(workstation: Workstation): Promise<DockerCluster> {
    const cluster = new DockerCluster(workstation);
    await docker('network', 'create', `--subnet=${subnet}.0/24`, cluster.#network);
    onTestFinished(async ({ task }) => {
      for (const pod of cluster.#pods.values()) {
        if (task.result?.state === 'fail') process.stderr.write(`${pod.id}:\n${pod.logs().slice(-4_000)}\n`);
        await docker('rm', '--force', '--volumes', pod.id);
      }
      await docker('network', 'rm', cluster.#network);
    });
    return cluster;
  }

  private constructor(workstation: Workstation) {
    this.#workstation = workstation;
  }

  /** A Deployment's pods are numbered like a StatefulSet's. */
  pod(name: string): Pod {
    return this.#pods.get(name) ?? expect.fail(`the pod ${name} is not running`);
  }

  /** Brings the pods and their Secrets up to date with the current namespace, and waits for their probes. */
  async sync(): Promise<void> {
    const secrets = await this.#workstation.list<Secret>('secrets');
    const services = await this.#workstation.list<Service>('services');
    const wanted = new Map<string, Workload>();
    for (const workload of await this.#workstation.list<Workload>('deployments,statefulsets'))
      for (let index = 0; index < workload.spec.replicas; index++)
        wanted.set(`${workload.metadata.name}-${index}`, workload);

    for (const [name, pod] of this.#pods) {
      if (isDeepStrictEqual(pod.template, wanted.get(name)?.spec.template)) pod.refresh(secrets);
      else {
        await pod.stop();
        this.#pods.delete(name);
      }
    }
    for (const [name, { metadata, spec }] of wanted) {
      if (this.#pods.has(name)) continue;
      this.#lastAddress += 1;
      const ip = `${subnet}.${this.#lastAddress}`;
      const directory = join(this.#workstation.home, metadata.namespace);
      const pod = new Pod(spec.template, { name, network: this.#network, ip, directory });
      await pod.start(
        secrets,
        services.flatMap((service) => serviceFlags(service, pod)),
      );
      this.#pods.set(name, pod);
    }
    for (const pod of this.#pods.values()) await pod.probe();
  }
}

/** A load balancer's port leads to the first pod that declares its target. */
function serviceFlags({ metadata, spec }: Service, pod: Pod): string[] {
  const { labels } = pod.template.metadata;
  if (Object.entries(spec.selector).some(([name, value]) => labels[name] !== value)) return [];
  if (spec.type !== 'LoadBalancer') return [`--network-alias=${metadata.name}.${metadata.namespace}.svc`];
  if (!pod.id.endsWith('-0')) return [];
  return spec.ports
    .filter(({ targetPort }) => pod.port(targetPort) !== undefined)
    .map(({ port, targetPort }) => `--publish=${siteHost}:${port}:${pod.port(targetPort)}`);
}
