// Runs one pod of a manifest as a Docker container.

import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { type Container, type PodTemplate, probeKinds, type Secret } from './objects.ts';
import { createVolume, projectSecret } from './volumes.ts';

/** Returns the command's standard output. */
export async function docker(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)('docker', args)).stdout.trim();
}

interface Placement {
  readonly name: string;
  readonly network: string;
  readonly ip: string;
  /** Holds the namespace's volumes. */
  readonly directory: string;
}

export class Pod {
  readonly template: PodTemplate;
  /** The name in Docker. */
  readonly id: string;
  readonly #placement: Placement;
  readonly #container: Container;
  readonly #ownVolumes: string;

  constructor(template: PodTemplate, placement: Placement) {
    this.template = template;
    this.id = `${placement.network}-${placement.name}`;
    this.#placement = placement;
    this.#container = template.spec.containers[0];
    mkdirSync(placement.directory, { recursive: true });
    this.#ownVolumes = mkdtempSync(join(placement.directory, 'pod-'));
  }

  /**
   * @param networkFlags Docker's flags for the Services that select this pod
   * @throws Error with the property `stdout` if an init container fails
   */
  async start(secrets: readonly Secret[], networkFlags: readonly string[]): Promise<void> {
    const { network, ip, name } = this.#placement;
    const main = this.#runArguments(this.#container);
    this.refresh(secrets);
    for (const container of this.template.spec.initContainers ?? [])
      await docker('run', '--rm', '--network=none', ...this.#runArguments(container));
    const flags = [`--name=${this.id}`, `--hostname=${name}`, `--network=${network}`, `--ip=${ip}`];
    await docker('run', '--detach', ...flags, ...networkFlags, ...main);
  }

  /** Updates the Secret volumes. */
  refresh(secrets: readonly Secret[]): void {
    for (const { name, secret: source } of this.template.spec.volumes) {
      if (source === undefined) continue;
      const secret = secrets.find(({ metadata }) => metadata.name === source.secretName);
      if (secret === undefined) expect.fail(`the Secret ${source.secretName} is missing`);
      projectSecret(this.#pathOf(name), secret, source.defaultMode);
    }
  }

  /** Waits until each of the manifest's probes has passed. */
  async probe(): Promise<void> {
    for (const { httpGet } of probeKinds.flatMap((kind) => this.#container[kind] ?? [])) {
      const url = this.url(httpGet.port, httpGet.path);
      await expect
        .poll(async () => (await fetch(url)).status, { interval: 250, timeout: 120_000, message: url })
        .toBe(200);
    }
  }

  port(name: string): number | undefined {
    return this.#container.ports?.find((each) => each.name === name)?.containerPort;
  }

  url(port: string, path: string): string {
    return `http://${this.#placement.ip}:${this.port(port)}${path}`;
  }

  logs(): string {
    return spawnSync('docker', ['logs', this.id], { encoding: 'utf8' }).output.join('');
  }

  async stop(): Promise<void> {
    await docker('stop', '-t', '30', this.id);
    await docker('rm', '--volumes', this.id);
  }

  /** Also creates the container's volumes. */
  #runArguments(container: Container): string[] {
    const { image, command: [program, ...words] = [], args = [] } = container;
    const flags = [
      ...this.#securityFlags(container),
      ...this.#envFlags(container),
      ...this.#createMounts(container),
    ];
    if (program !== undefined) flags.push(`--entrypoint=${program}`);
    return ['--no-healthcheck', '--pull=never', ...flags, image, ...words, ...args];
  }

  #securityFlags({ securityContext }: Container): string[] {
    const { securityContext: pod, shareProcessNamespace = false } = this.template.spec;
    const { readOnlyRootFilesystem, allowPrivilegeEscalation, capabilities } = securityContext;
    return [
      `--user=${pod.runAsUser}:${pod.runAsGroup}`,
      `--group-add=${pod.fsGroup}`,
      `--init=${shareProcessNamespace}`,
      `--read-only=${readOnlyRootFilesystem}`,
      `--security-opt=no-new-privileges:${!allowPrivilegeEscalation}`,
      ...capabilities.drop.map((name) => `--cap-drop=${name}`),
    ];
  }

  #envFlags({ env }: Container): string[] {
    const fields: Record<string, string> = {
      'metadata.name': this.#placement.name,
      'status.podIP': this.#placement.ip,
    };
    return env.map(
      ({ name, value, valueFrom }) =>
        `--env=${name}=${valueFrom ? fields[valueFrom.fieldRef.fieldPath] : value}`,
    );
  }

  #createMounts({ volumeMounts }: Container): string[] {
    const { volumes, securityContext } = this.template.spec;
    return volumeMounts.map(({ name, mountPath }) => {
      createVolume(this.#pathOf(name), securityContext.fsGroup);
      // The kubelet creates the mount points inside a read-only volume.
      const parent = volumeMounts.find((each) => each.mountPath === dirname(mountPath));
      if (parent) mkdirSync(join(this.#pathOf(parent.name), basename(mountPath)), { recursive: true });
      const isSecret = volumes.some((each) => each.name === name && each.secret);
      return `--volume=${this.#pathOf(name)}:${mountPath}:${isSecret ? 'ro' : 'rw'}`;
    });
  }

  /** A volume that the template lacks is a StatefulSet's claim, which outlives the pod. */
  #pathOf(name: string): string {
    const volume = this.template.spec.volumes.find((each) => each.name === name);
    if (volume === undefined) return join(this.#placement.directory, `${name}-${this.#placement.name}`);
    return volume.hostPath?.path ?? join(this.#ownVolumes, name);
  }
}
