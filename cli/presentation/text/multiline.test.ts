import { describe, expect, test } from 'vitest';
import { joinLines, summariseLines } from './multiline.ts';

const traceback =
  'the helper exited with code 1: Traceback:\n  File "a.py", line 7\r\n\r\n    ^^^\nKeyError: rack\n';

describe('multi-line output', () => {
  test('is joined into one line', () => {
    expect(joinLines(traceback)).toBe(
      'the helper exited with code 1: Traceback: | File "a.py", line 7 | ^^^ | KeyError: rack',
    );
    expect(joinLines('')).toBe('');
  });

  test('is summarised by its first and last line', () => {
    expect(summariseLines(traceback)).toBe('the helper exited with code 1: Traceback: … KeyError: rack');
    expect(summariseLines('no such rack\nin the CMDB')).toBe('no such rack | in the CMDB');
    expect(summariseLines('no such rack')).toBe('no such rack');
    expect(summariseLines('')).toBe('');
  });

  test('has its terminal control sequences escaped', () => {
    expect(joinLines('\u001b[2J')).toBe('\\u{1b}[2J');
    expect(summariseLines('a\n\u001b[2J')).toBe('a | \\u{1b}[2J');
  });
});
