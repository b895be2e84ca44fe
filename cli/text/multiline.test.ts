import { describe, expect, test } from 'vitest';
import { joinLines, summariseLines } from './multiline.js';

const traceback =
  'the helper exited with code 1: Traceback:\n  File "a.py", line 7\r\n\r\n    ^^^\nKeyError: rack\n';

describe('what was said', () => {
  test('is one line, whole', () => {
    expect(joinLines(traceback)).toBe(
      'the helper exited with code 1: Traceback: | File "a.py", line 7 | ^^^ | KeyError: rack',
    );
    expect(joinLines('')).toBe('');
  });

  test('is one line, with what failed and why', () => {
    expect(summariseLines(traceback)).toBe('the helper exited with code 1: Traceback: … KeyError: rack');
    expect(summariseLines('no such rack\nin the CMDB')).toBe('no such rack | in the CMDB');
    expect(summariseLines('no such rack')).toBe('no such rack');
    expect(summariseLines('')).toBe('');
  });

  test('gives a terminal no orders', () => {
    expect(joinLines('\u001b[2J')).toBe('\\u{1b}[2J');
    expect(summariseLines('a\n\u001b[2J')).toBe('a | \\u{1b}[2J');
  });
});
