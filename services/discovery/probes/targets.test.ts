import { expect, test } from 'vitest';
import { isFile, Targets } from './targets.ts';

function setUp(sources: string[], files: Record<string, string>) {
  const warnings: string[] = [];
  const read = async (path: string) => {
    const text = files[path];
    if (text === undefined) throw new Error('no such file');
    return text;
  };
  return { targets: new Targets(sources, read, (problem) => warnings.push(problem)), warnings, files };
}

test('merges targets from the configuration and files without duplicates', async () => {
  const { targets, warnings } = setUp(['10.0.0.1:7430', '/etc/nodes'], {
    '/etc/nodes': '# rack 1\n10.0.0.2:7430\n\n  node.example:7430 # the old one\r\n10.0.0.1:7430\n[::1]:7430',
  });
  expect(await targets.read()).toEqual(['10.0.0.1:7430', '10.0.0.2:7430', 'node.example:7430', '[::1]:7430']);
  expect(warnings).toEqual([]);
});

test('rereads files', async () => {
  const { targets, files } = setUp(['/a'], { '/a': '10.0.0.1:1' });
  await targets.read();
  files['/a'] = '10.0.0.2:2\n10.0.0.3:3';
  expect(await targets.read()).toEqual(['10.0.0.2:2', '10.0.0.3:3']);
});

test('warns once about an invalid line and keeps the other targets', async () => {
  const { targets, warnings, files } = setUp(['/a'], { '/a': 'node!\n10.0.0.1:1\n10.0.0.2:0' });
  expect(await targets.read()).toEqual(['10.0.0.1:1']);
  await targets.read();
  expect(warnings).toHaveLength(2);
  expect(warnings[0]).toMatch(/^\/a, line 1: "node!"/);
  expect(warnings[1]).toMatch(/^\/a, line 3: .*port 0/);
  files['/a'] = '';
  await targets.read();
  files['/a'] = 'node!\n10.0.0.1:1';
  await targets.read();
  expect(warnings).toHaveLength(3);
});

test('keeps the previous targets of a file that becomes unreadable', async () => {
  const { targets, warnings, files } = setUp(['/a'], { '/a': '10.0.0.1:1' });
  await targets.read();
  delete files['/a'];
  expect(await targets.read()).toEqual(['10.0.0.1:1']);
  expect(warnings).toEqual(['/a: no such file']);
});

test('keeps the previous targets of a file that is replaced by an Ansible inventory', async () => {
  const { targets, warnings, files } = setUp(['/a'], { '/a': '10.0.0.1:1' });
  await targets.read();
  files['/a'] = '[web]\nweb1:2222\n';
  expect(await targets.read()).toEqual(['10.0.0.1:1']);
  expect(warnings).toEqual([expect.stringContaining('Ansible inventory')]);
});

test('treats anything other than host:port as a file', () => {
  expect(['10.0.0.1:7430', 'a.example:1', '[::1]:1'].some(isFile)).toBe(false);
  expect(['/etc/nodes', 'nodes.txt', 'a.example'].every(isFile)).toBe(true);
});
