// Finds the container engine that will run a Compose site. deploy/compose/slipway makes the same choice.

import { spawnSync } from 'node:child_process';
import type { Terminal } from '../../terminal.js';

export interface ContainerEngine {
  readonly program: 'docker' | 'podman';
  /** True if the engine maps the calling user to user 0 of its containers. */
  readonly isRootless: boolean;
}

const defaultEngine: ContainerEngine = { program: 'docker', isRootless: false };

/** Prefers Docker to Podman. An engine that does not answer counts as not rootless. */
export function findContainerEngine(env: Terminal['env'], uid = process.geteuid?.()): ContainerEngine {
  // The script's container cannot reach the engine.
  const [chosen, mode] = env._SLIPWAY_ENGINE?.split(':') ?? [];
  if (chosen === 'docker' || chosen === 'podman') return { program: chosen, isRootless: mode === 'rootless' };
  if (uid === 0) return defaultEngine;
  for (const program of ['docker', 'podman'] as const) {
    const { pid, stdout } = spawnSync(program, ['info', '--format', '{{json .}}'], {
      env,
      encoding: 'utf8',
      timeout: 30_000,
    });
    const isInstalled = pid > 0;
    if (isInstalled) return { program, isRootless: /"name=rootless"|"rootless":true/.test(stdout) };
  }
  return defaultEngine;
}
