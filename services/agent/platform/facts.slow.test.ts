import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { release, totalmem } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { readCustomFacts, stringifyFacts } from './custom-facts.ts';
import { collectFacts, readFactsJson } from './facts.ts';

function directoryWith(files: Record<string, string | Buffer>): string {
  const directory = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  return directory;
}

function customFacts(directory: string) {
  const warnings: string[] = [];
  const json = stringifyFacts(readCustomFacts(directory, (warning) => warnings.push(warning)));
  return { json, warnings };
}

test('merges labels and facts_dir over the facts of this machine', { timeout: 30_000 }, async () => {
  const settings = {
    labels: { rack: 'a1' },
    facts_dir: directoryWith({ 'site.yaml': 'kernel: {tuned: true}' }),
  };
  const warnings: string[] = [];
  const facts = JSON.parse(await readFactsJson(settings, (warning) => warnings.push(warning)));
  expect(facts).toMatchObject({ labels: { rack: 'a1' }, kernel: { tuned: true } });
  // On an overloaded machine the collector may time out, which is allowed but must be logged.
  if (warnings.length === 0) {
    expect(facts).toMatchObject({ kernel: { release: release() }, memory: { total_bytes: totalmem() } });
    expect(facts).not.toHaveProperty('missing_facts');
  }
});

describe('the collector', () => {
  test('is killed at the timeout, and its complete lines are kept', async () => {
    const warnings: string[] = [];
    const script = `echo '{"a":{"x":1}}'; echo '{"a":{"y":2}}'; printf '{"b":'; sleep 60`;
    const facts = await collectFacts(['sh', '-c', script], 2_000, (warning) => warnings.push(warning));
    expect(stringifyFacts(facts)).toBe('{"a":{"x":1,"y":2}}');
    expect(warnings).toHaveLength(1);
  });

  test('yields no facts if it cannot be started', async () => {
    const warnings: string[] = [];
    expect((await collectFacts(['/nonexistent'], 5_000, (warning) => warnings.push(warning))).size).toBe(0);
    expect(warnings).toHaveLength(1);
  });
});

describe('facts_dir', () => {
  test('merges files in name order, and keeps key order and large integers', () => {
    const directory = directoryWith({
      '20.YML': 'site: {rack: b}\nlist: [3]',
      '10.json':
        '{"z": 9007199254740993, "1": 0.5, "site": {"rack": "a", "row": 1}, "list": [1, 2], "__proto__": 1}',
      '30.yaml': '# empty',
      'notes.txt': 'ignored: true',
      '.hidden.json': '{"ignored": true}',
    });
    expect(customFacts(directory)).toEqual({
      json: '{"z":9007199254740993,"1":0.5,"site":{"rack":"b","row":1},"list":[3],"__proto__":1}',
      warnings: [],
    });
  });

  const text = '{\r\n\t"role": "caf\u00e9",\r\n\t"n": [\r\n\t\t1\r\n\t]\r\n}\r\n';
  test.each([
    ['tabs and CRLF', Buffer.from(text)],
    ['a byte order mark', Buffer.from(`\ufeff${text}`)],
    ['UTF-16LE', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['UTF-16BE', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
  ])('reads a file saved with %s', (_name, content) => {
    expect(customFacts(directoryWith({ 'a.json': content })).json).toBe('{"role":"caf\u00e9","n":[1]}');
  });

  test('names a no-break space as the cause', () => {
    const { warnings } = customFacts(directoryWith({ 'a.yaml': 'role:\u00a0web\n' }));
    expect(warnings).toEqual([expect.stringContaining('line 1, column 6: a non-breaking')]);
  });

  test('skips each unusable file with a warning that names it, and marks all facts as missing', () => {
    const directory = directoryWith({
      'big.json': `{"a":"${'x'.repeat(2 ** 20)}"}`,
      'broken.json': '{"a": ',
      'circular.yaml': 'a: &a {b: *a}',
      'good.yaml': 'ok: true',
      'latin1.yaml': Buffer.from('city: Z\u00fcrich', 'latin1'),
      'list.yaml': '- 1',
    });
    mkdirSync(join(directory, 'folder.json'));
    execFileSync('mkfifo', [join(directory, 'pipe.yaml')]);
    const { json, warnings } = customFacts(directory);
    expect(json).toBe('{"ok":true,"missing_facts":["*"]}');
    const names = [
      'big.json',
      'broken.json',
      'circular.yaml',
      'folder.json',
      'latin1.yaml',
      'list.yaml',
      'pipe.yaml',
    ];
    expect(warnings).toEqual(names.map((name) => expect.stringContaining(name)));
  });

  test('yields a warning and no facts if it is missing', () => {
    expect(customFacts('/nonexistent')).toEqual({
      json: '{}',
      warnings: [expect.stringContaining('/nonexistent')],
    });
  });
});
