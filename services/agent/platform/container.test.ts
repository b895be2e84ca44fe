import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { isInContainer } from './container.ts';

const initial = { pid: 'pid:[4026531836]', uts: 'uts:[4026531838]' };
const own = { pid: 'pid:[4026532201]', uts: 'uts:[4026532199]' };
const systemd = { 'run/systemd/system/unit': '' };

test.each<[string, boolean, Record<string, string>, Record<string, string>]>([
  ['a machine with systemd', false, systemd, initial],
  ['a machine without systemd', false, {}, initial],
  ['a machine without /proc', false, {}, {}],
  ['a machine whose image Docker has built', false, { ...systemd, '.dockerenv': '' }, initial],
  ['a unit with its own namespaces', false, systemd, own],
  ['LXC', false, { ...systemd, 'run/systemd/container': 'lxc\n' }, own],
  ['Docker or Kubernetes', true, {}, own],
  ["a pod with the host's name", true, {}, { ...own, uts: initial.uts }],
  ['Docker with systemd', true, { ...systemd, 'run/systemd/container': 'docker\n' }, own],
  ['Podman', true, { ...systemd, 'run/.containerenv': '' }, own],
])('takes %s for a container: %s', (_, expected, files, namespaces) => {
  const root = temporaryDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  mkdirSync(join(root, 'proc/self/ns'), { recursive: true });
  for (const [type, target] of Object.entries(namespaces))
    symlinkSync(target, join(root, 'proc/self/ns', type));
  expect(isInContainer(root)).toBe(expected);
});
