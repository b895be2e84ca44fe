import { existsSync, readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { coreTopicOf, coreTopics, mainClusterTests } from './core.ts';
import { budgetProblem, parseGate, readCore, readGate, withTimes } from './gate.ts';

const gateFiles = () => readGate().map(({ file }) => file);

// vitest ignores a path that matches nothing, and runs every file of a folder.
test('each entry of the gate is one existing test file', () => {
  expect(gateFiles()).toContain('test/e2e/smoke.test.ts');
  expect(gateFiles().filter((path) => !path.endsWith('.test.ts') || !existsSync(path))).toEqual([]);
  expect(gateFiles().filter((path, index, all) => all.indexOf(path) !== index)).toEqual([]);
});

test("each of the cluster's main tests exists", () => {
  expect(mainClusterTests.filter((path) => !existsSync(path))).toEqual([]);
});

test('the gate is within its budget', () => {
  expect(budgetProblem(readGate())).toBeUndefined();
});

test('the core section lists exactly the files that test the core, for every topic', () => {
  const core = ['services', 'test']
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((path) => `${folder}/${path}`))
    .filter((path) => coreTopicOf(path) !== undefined);
  expect(
    readCore()
      .map(({ file }) => file)
      .sort(),
  ).toEqual(core.sort());
  expect(new Set(core.map(coreTopicOf))).toEqual(new Set(coreTopics));
});

test.each(['machine', 'containers', 'cluster', 'browser'])('the gate has a test of the %s', (suite) => {
  expect(gateFiles()).toContainEqual(expect.stringMatching(`^test/${suite}/`));
});

test('the budget is 30 minutes', () => {
  expect(budgetProblem(parseGate('1799.9 a\n0.1 b'))).toBeUndefined();
  expect(budgetProblem(parseGate('1799.9 a\n0.2 b'))).toContain('1800.1 s');
});

test.each(['a', '0 a', '-5 a', 'NaN a', '1,5 a', '5', '5 a b'])('rejects the line "%s"', (line) => {
  expect(() => parseGate(`# Comment\n${line}`)).toThrow('gate.txt:2');
});

test('accepts a byte order mark, tabs and CRLF', () => {
  expect(parseGate('\uFEFF# Comment\r\n\r\n 2.5\ta \r\n')).toEqual([{ file: 'a', seconds: 2.5 }]);
});

test('recording replaces only the times of files that are listed and measured', () => {
  const times = parseGate('12.34 a\n0.01 b\n7 unlisted');
  expect(withTimes('# Comment\n1 a\n1 b\n1 c\n', times)).toBe('# Comment\n 12.3 a\n  0.1 b\n1 c\n');
});
