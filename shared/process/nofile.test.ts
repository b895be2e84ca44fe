import { describe, expect, it } from 'vitest';
import { loggerTo } from '../telemetry/logger.ts';
import { openFilesLimit, warnIfFileLimitLow } from './nofile.ts';

const limits = (soft: string) => `Limit                     Soft Limit           Hard Limit           Units
Max processes             95975                95975                processes
Max open files            ${soft.padEnd(20)} 1048576              files
Max locked memory         8388608              8388608              bytes
`;

describe('openFilesLimit', () => {
  it('reads the soft limit', () => {
    expect(openFilesLimit(limits('1024'))).toBe(1024);
  });

  it('returns Infinity if it is unlimited', () => {
    expect(openFilesLimit(limits('unlimited'))).toBe(Number.POSITIVE_INFINITY);
  });

  it('returns undefined if the limit is missing', () => {
    expect(openFilesLimit('')).toBeUndefined();
  });
});

describe('warnIfFileLimitLow', () => {
  function warnings(minimum: number, text: string): string[] {
    const lines: string[] = [];
    const log = loggerTo({ write: (line) => lines.push(line) }, { service: 'x', site: 'lab', level: 'info' });
    warnIfFileLimitLow(minimum, log, () => text);
    return lines.map((line) => JSON.parse(line).msg);
  }

  it('logs the limit, the required value and how to raise it', () => {
    expect(warnings(2048, limits('1024'))).toEqual([
      expect.stringMatching(/is 1024, .* need 2048; raise nofile/),
    ]);
  });

  it('logs nothing if the limit is sufficient or unknown', () => {
    expect(warnings(1024, limits('1024'))).toEqual([]);
    expect(warnings(1024, limits('unlimited'))).toEqual([]);
    expect(warnings(1024, '')).toEqual([]);
  });
});
