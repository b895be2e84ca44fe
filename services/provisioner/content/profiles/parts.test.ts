import { expect, test } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../test/support/profiles.ts';

const load = (a: string, b: string, ...own: string[]) =>
  loaded(`parts:\n  a: { ${a} }\n  b: { ${b} }\n${oneProfile('include: [a, b]', ...own)}`);

test("entries add up, and the profile's own settle a disagreement", async () => {
  const { set } = await load(
    'vars: { x: a, y: a }, ssh_host_certificate: true, files: [{ path: f, content: a }, { path: g, content: "{{ vars.x }}{{ vars.y }}" }]',
    'vars: { y: a }, files: [{ path: f, content: b }], certificates: [{ directory: t }, { bundle: u }]',
    'vars: { x: p }',
    'ssh_host_certificate: false',
    'files: [{ path: ./f, content: p }]',
    'certificates: [{ directory: t/, usage: client }]',
  );
  const { files, issueCertificate } = replyFor(set) ?? expect.fail();
  expect(files.map(({ path, content }) => `${path}=${content}`)).toEqual(['g=pa', './f=p']);
  expect(issueCertificate?.ssh).toBeUndefined();
  expect(issueCertificate?.named?.map(({ usage }) => usage)).toEqual([undefined, 'client']);
});

test.each([
  ['files: [{ path: f, content: N }]', 'f in files'],
  ['vars: { x: [N] }', 'x in vars'],
  ['certificates: [{ bundle: t, lifetime: Nd }]', 't in certificates'],
  ['upgrade: N', 'upgrade'],
])('names both parts if they disagree about %s', async (entry, subject) => {
  await expect(load(entry.replace('N', '1'), entry.replace('N', '2'))).rejects.toThrow(
    `the parts a (profiles.yaml, line 2) and b (profiles.yaml, line 3) disagree about ${subject};`,
  );
});

test.each([
  ['files: [{ path: f, content: "", mode: 9 }]', /line 3: .*mode: expected an octal/],
  [
    'configuration: { a: "{{ vars.x }}" }',
    /line 3: undefined variable: vars.x: the profile p does not set it/,
  ],
  ['vars: { x: "{{ identity }}" }', /line 3: vars.x is not rendered/],
  ['include: a', /line 3: parts.b.include: unknown key/],
])("reports %s at the part's line", async (entry, message) => {
  await expect(load('files: [{ path: e, content: "" }]', entry)).rejects.toThrow(message);
});

test('rejects an unknown part, and warns about an unused one', async () => {
  const parts = 'parts: { base: {} }\n';
  await expect(loaded(parts + oneProfile('include: constructor'))).rejects.toThrow(
    'there is no part constructor',
  );
  expect((await loaded(parts + oneProfile('defer: x'))).warnings).toEqual([
    'profiles.yaml, line 1: no profile includes the part base',
  ]);
});

test('a variable has a type only if it then renders as it was typed', async () => {
  const { set } = await load(
    'vars: { v: [443, "443", 1.5, 1.10, 0640, no, false, { a: true }] }',
    'configuration: { v: "{{ vars.v | json }}{{ vars.w | default: 1 }}" }',
  );
  expect(replyFor(set)?.configuration.get('v')).toBe('[443,"443",1.5,"1.10","0640","no",false,{"a":true}]1');
});
