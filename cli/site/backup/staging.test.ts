import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { createStaging, removeAbandonedStaging } from './staging.ts';

test("removes an ended command's directory at once, and an unknown one's when it is idle", () => {
  const parent = temporaryDirectory();
  const running = createStaging(parent);
  // No process has such a high ID.
  const ended = running.replace(/-\d+-\w+$/, '-99999999-abcdef');
  const unknown = join(parent, '.slipway-staging-abcdef');
  const unrelated = join(parent, 'other');
  for (const path of [ended, unknown, unrelated]) mkdirSync(join(path, 'site'), { recursive: true });
  const err = vi.fn();
  const leftAfter = (hours: number) => {
    removeAbandonedStaging(parent, { err, now: () => new Date(Date.now() + hours * 3_600_000) });
    return [running, ended, unknown, unrelated].filter(existsSync);
  };
  expect(leftAfter(0)).toEqual([running, unknown, unrelated]);
  expect(err).toHaveBeenCalledWith(expect.stringContaining(`${unknown} may hold private keys`));
  expect(leftAfter(2)).toEqual([running, unrelated]);
  expect(leftAfter(25)).toEqual([unrelated]);
});
