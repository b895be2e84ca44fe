import { expect, test, vi } from 'vitest';
import { warnOnce } from './terminal.ts';

test('prints each warning once', () => {
  const terminal = { err: vi.fn(), shownWarnings: new Set<string>() };
  for (const text of ['a', 'b', 'a']) warnOnce(terminal, text);
  expect(terminal.err.mock.calls).toEqual([['warning: a\n'], ['warning: b\n']]);
});
