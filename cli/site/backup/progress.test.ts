import { expect, test } from 'vitest';
import type { Terminal } from '../../terminal.ts';
import { withProgress } from './progress.ts';

/** Returns the output for a small step, and for one of 20 s with a warning. */
async function render(errColumns: number | undefined): Promise<string> {
  let text = '';
  let seconds = 0;
  const err = (more: string) => {
    text += more;
  };
  const terminal = { err, errColumns, env: {}, now: () => new Date(seconds * 1_000) } as Terminal;
  await withProgress(terminal, async (output, progress) => {
    progress.step('Small')(1_000);
    const report = progress.step('Large');
    for (seconds of [5, 10, 15, 20]) {
      report(seconds << 20, 20 << 20);
      if (seconds === 5) output.err('warning\n');
    }
  });
  return text.replaceAll('\r\x1b[K', '<');
}

test('writes a plain line to a log every ten seconds, and at the end', async () => {
  expect(await render(undefined)).toBe(
    'Large: 25% of 20 MiB\nwarning\nLarge: 75% of 20 MiB\nLarge: 100% of 20 MiB\n',
  );
});

test('redraws one line within the width of a terminal, and erases it before other output', async () => {
  expect(await render(11)).toBe('<Large: 25%<warning\n<Large: 50%<Large: 75%<Large: 100<');
});
