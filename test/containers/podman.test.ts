// Follows "Rootless Podman" in docs/guides/deploy.md as a user without Docker, with a real agent.
// Docker builds the images, so that the test needs no registry, and the test starts Podman's socket without systemd.

import { X509Certificate } from 'node:crypto';
import { chmodSync, cpSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { docker } from '../machine/container.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { MovableClock } from '../support/movable-clock.ts';
import { boot } from './agent.ts';
import { hasDocker, onFreePorts } from './compose.ts';
import { agreeing, block } from './guide.ts';
import { canRunRootless, type RootlessUser, rootlessUser } from './rootless-user.ts';

const patiently = { timeout: 120_000, interval: 1_000 };
const targets = ['discovery', 'provisioner', 'cli'];

async function loadImages({ home, run }: RootlessUser): Promise<void> {
  const tagOf = (target: string) => `slipway-test-podman-${target}`;
  for (const target of targets) {
    await docker('build', '--target', target, '--tag', tagOf(target), projectRoot());
    onTestFinished(async () => void (await docker('image', 'rm', '--no-prune', tagOf(target))));
  }
  const archive = join(home, 'images.tar');
  await docker('save', '--output', archive, ...targets.map(tagOf));
  chmodSync(archive, 0o644);
  await run(`podman load --input ${archive}; rm -f ${archive}`);
  for (const target of targets) await run(`podman tag ${tagOf(target)} slipway-${target}`);
}

test.skipIf(!hasDocker || !canRunRootless)(
  'a node joins a site under rootless Podman, which a restore keeps',
  async () => {
    const user = await rootlessUser();
    const { home, run } = user;
    await loadImages(user);
    cpSync(join(projectRoot(), 'deploy/compose/slipway'), join(home, 'deploy/compose/slipway'));

    const commands = block('deploy', 'podman compose up').replace(
      'provisioner.example.net',
      'localhost --production',
    );
    const output = await run((await onFreePorts(agreeing(commands), '~/site', '~/.config')).script);
    expect(output).toMatch(/podman compose up -d.*Enrolment is open/s);
    expect(await run('find site ! -user "$USER"')).toBe('');
    const profile = { name: 'web', match: { identity: 'web-*' }, certificate: { directory: 'tls' } };
    await run(`echo '${JSON.stringify({ profiles: [profile] })}' >profiles.yaml; slipway apply --yes`);
    const node = testFolder();
    mkdirSync(join(node, 'clock'));
    boot(node, await run('slipway user-data'), new MovableClock(join(node, 'clock')));
    await expect.poll(() => run('slipway fleet --state confirmed'), patiently).toContain('web-1');
    const certificate = new X509Certificate(readFileSync(join(node, 'node/tls/cert.pem')));
    expect(certificate.verify(new X509Certificate(await run('slipway ca show')).publicKey)).toBe(true);

    // Podman would otherwise accept this file, and discard it with the container.
    await expect(run('slipway backup /var/tmp/site.tar.gz --site site')).rejects.toThrow('is not mounted');
    await run(`slipway backup site.tar.gz --site site
    (cd site && podman compose down --volumes)
    slipway restore site.tar.gz site --force
    cd site && podman compose up -d`);
    await expect.poll(() => run('slipway identity list').catch(() => ''), patiently).toContain('web-1');
  },
);
