// Finds the container engine that will run a Compose site. deploy/compose/slipway makes the same choice.

import { spawnSync } from 'node:child_process';
import { ignoreErrors } from '../../../shared/errors.ts';
import type { Terminal } from '../../terminal.ts';
import { readCompose } from '../compose-file.ts';

export interface ContainerEngine {
  readonly program: 'docker' | 'podman';
  /** True if the engine maps the calling user to user 0 of its containers. */
  readonly isRootless: boolean;
}

/**
 * Prefers Docker to Podman. If the engine is missing or does not answer, the site's compose file shows how the site has run so far.
 *
 * @param site need not exist
 */
export function findContainerEngine(
  site: string,
  { env, err }: Pick<Terminal, 'env' | 'err'>,
  uid = process.geteuid?.(),
): ContainerEngine {
  // The script's container cannot reach the engine.
  const [chosen, mode] = env._SLIPWAY_ENGINE?.split(':') ?? [];
  if (chosen === 'docker' || chosen === 'podman') return { program: chosen, isRootless: mode === 'rootless' };
  if (uid === 0) return { program: 'docker', isRootless: false };
  const wasRootless =
    ignoreErrors(() => readCompose(site)?.getIn(['services', 'provisioner', 'user'])) === '0:0';
  for (const program of ['docker', 'podman'] as const) {
    const { pid, status, stdout } = spawnSync(program, ['info', '--format', '{{json .}}'], {
      env,
      encoding: 'utf8',
      timeout: 30_000,
    });
    const isInstalled = pid > 0;
    if (!isInstalled) continue;
    if (status === 0 && !stdout.includes('"ServerErrors"'))
      return { program, isRootless: /"name=rootless"|"rootless":true/.test(stdout) };
    err(
      `warning: "${program} info" failed, so the compose file is written for an engine that ${wasRootless ? 'is rootless' : 'runs as root'}. ` +
        'If that is wrong, start the engine, and repeat this command with --force.\n',
    );
    return { program, isRootless: wasRootless };
  }
  return { program: 'docker', isRootless: wasRootless };
}
