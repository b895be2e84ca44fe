import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { encodings } from '../../../test/support/text-encodings.ts';
import { loadProvisionerConfig } from '../config.ts';
import { readHeaders } from '../monitoring/webhooks/headers.ts';
import { readKeys } from '../monitoring/webhooks/signing.ts';
import { openTrust } from '../startup/trust.ts';

const url = 'https://robot:hunter2@cmdb.example.net/hook?token=hunter2';
const key = Buffer.alloc(32, 'hunter2');
const encoded = key.toString('base64');
const valid = { name: 'cmdb', url, secret_file: 'secret' };
const slack = { name: 'chat', url: 'https://chat.example.net/hooks/hunter2', format: 'slack' };
const withHeaders = (headers: unknown) => [{ ...slack, headers }];

function load(webhooks: unknown, secret: string | Buffer = encoded, env = {}) {
  const folder = temporaryDirectory();
  const file = join(folder, 'provisioner.yaml');
  writeFileSync(
    file,
    JSON.stringify({
      discovery: 'd:1',
      helper: 'true',
      tls: { mode: 'insecure' },
      features: { jwt: false },
      webhooks,
    }),
  );
  writeFileSync(join(folder, 'secret'), secret);
  return loadProvisionerConfig({ file, env });
}

it('accepts names in every form that Slipway prints, and hides the URL', () => {
  const types = ['run-finished, Paused', 'EVENT_TYPE_RESUMED', 'slipway.node_confirmed'];
  const { config, warnings } = load([{ ...valid, types, outcomes: 'OUTCOME_FAILED' }]);
  expect(config.webhooks).toMatchObject([
    { types: ['RUN_FINISHED', 'PAUSED', 'RESUMED', 'NODE_CONFIRMED'], outcomes: ['FAILED'], batch: 1 },
  ]);
  expect(warnings).toContainEqual(expect.stringContaining('webhook cmdb: outcomes excludes every type'));
  expect(inspect(config, { depth: null }) + JSON.stringify(config)).not.toContain('hunter2');
});

it('treats an empty filter as none', () => {
  expect(load([{ ...valid, types: [], outcomes: [] }]).config.webhooks).toMatchObject([{ types: [] }]);
});

it.each([
  [url, 'expected a list'],
  [[url], 'expected a map with name, url and secret_file'],
  [[{ ...valid, url: 'ftp://robot:hunter2@host/' }], 'webhooks[0].url: expected a URL'],
  [[{ ...valid, url: 'host/hunter2' }], 'expected a URL'],
  [[{ ...valid, url: 'https://robot:hunter2%@host/' }], 'percent-encoding'],
  [[{ ...valid, url: 'https://robot:1#hunter2@host/' }], 'fragment'],
  [[{ ...valid, url: `${url}${'a'.repeat(4096)}` }], 'the limit is 4096'],
  [[{ ...valid, secret: 'hunter2' }], 'webhooks[0].secret: unknown setting'],
  [[{ name: 'cmdb', url }], 'secret_file: is required'],
  [[{ ...valid, name: '../a' }], 'webhooks[0].name'],
  [[valid, valid], 'webhooks[1].name: expected a unique name'],
  [[{ ...valid, types: ['run-finishd'] }], 'did you mean RUN_FINISHED'],
  [[{ ...valid, types: ['paused'], outcomes: ['failed'] }], 'matches no event'],
  [[{ ...valid, batch: 1001 }], 'from 1 to 1000'],
  [Array.from({ length: 33 }, (_, index) => ({ ...valid, name: `w${index}` })), 'at most 32'],
  [[{ ...slack, format: 'slak' }], 'did you mean slack'],
  [[{ ...slack, batch: 10 }], 'batch: does not apply to format: slack'],
  [[{ ...slack, interval: '11m' }], 'at most 10m'],
  [[{ ...valid, interval: '1m' }], 'interval: applies only to format: slack'],
  [[{ ...valid, headers: { AUTHORIZATION: 'hunter2' } }], 'conflicts with the user name and password'],
  [withHeaders('Authorization: hunter2'), 'expected a map of names and values'],
  [withHeaders(['Authorization: hunter2']), 'expected a map of names and values'],
  [withHeaders({ A: 'a', 'Authorization:Bearer hunter2': null }), 'header 2 has an invalid name'],
  [withHeaders({ 'A\r\nB': 'hunter2' }), 'header 1 has an invalid name'],
  [withHeaders({ 'Content-Length': 'hunter2' }), 'Content-Length is reserved'],
  [withHeaders({ 'Webhook-Signature': 'hunter2' }), 'is reserved'],
  [withHeaders({ a: 'hunter2', A: 'hunter2' }), 'A is set twice'],
  [withHeaders({ A: 'hunter2\r\nB: b' }), 'webhooks[0].headers.A: has a line break'],
  [withHeaders({ A: 'hunter2\u0000' }), 'not printable ASCII'],
  [withHeaders({ A: '\u201chunter2\u201d' }), 'not printable ASCII'],
  [withHeaders({ A: 'hunter2'.repeat(1_200) }), 'the limit is 8192'],
  [withHeaders({ A: null }), 'webhooks[0].headers.A: is empty'],
  [withHeaders({ A: 2 }), 'put it in quotes'],
  [withHeaders({ A: ['hunter2'] }), 'got a list'],
  [withHeaders({ A: { prefix: 'Bearer' } }), 'expected a string, or a map with file'],
  [withHeaders({ A: { file: 'secret', prefix: 'Bearer hunter2' } }), 'the token belongs in the file'],
  [withHeaders({ A: { file: 'secret', hunter2: null } }), 'quote a value that starts with {'],
  [
    withHeaders(Object.fromEntries(Array.from({ length: 17 }, (_, index) => [`h${index}`, 'a']))),
    'limit is 16',
  ],
])('rejects case %# without printing the URL or a header value', (webhooks, why) => {
  expect(() => load(webhooks)).toThrow(why);
  expect(() => load(webhooks)).not.toThrow('hunter2');
});

it('rejects webhooks in the environment without printing them', () => {
  const env = { SLIPWAY_WEBHOOKS: JSON.stringify([valid]) };
  expect(() => load([], encoded, env)).toThrow('in the file');
  expect(() => load([], encoded, env)).not.toThrow('hunter2');
});

it.each(Object.entries(encodings))('reads secrets with and without the prefix from %s', async (_, encode) => {
  const { config } = load([valid], encode(`# new\n whsec_${encoded} \n\n${encoded}\n`));
  expect(await readKeys(config.webhooks[0]?.secret_file ?? '')).toEqual([key, key]);
});

it.each([
  ['secret', '\n', 'has no secret'],
  ['secret', `"whsec_${encoded}"`, 'is not base64'],
  ['secret', 'whsec_hunter22', 'a secret of 6 bytes'],
  ['secret', `${encoded}\n`.repeat(5), 'the limit is 4'],
  ['absent', '', 'ENOENT'],
  ['.', '', 'not a regular file'],
  [`whsec_${encoded}`, '', 'got a secret'],
])('reports the secret file of case %# at startup without printing it', async (file, content, why) => {
  const { config } = load([{ ...valid, secret_file: file }], content);
  const message = await openTrust(config, { clock: systemClock, log: silentLogger() }).then(String, String);
  expect(message).toMatch(new RegExp(`webhooks\\[0\\]\\.secret_file: .*${why}`));
  expect(message).not.toMatch(new RegExp(`hunter2|${encoded.slice(0, 12)}`));
});

it.each(Object.entries(encodings))('reads a header value from %s', async (_, encode) => {
  const headers = {
    Authorization: { file: 'secret', prefix: 'Bearer ' },
    Key: { file: 'secret' },
    Team: 'a b',
  };
  const { config } = load(withHeaders(headers), encode(' hunter2 \n\n'));
  expect(await readHeaders(config.webhooks[0]?.headers ?? {})).toEqual({
    authorization: 'Bearer hunter2',
    key: 'hunter2',
    team: 'a b',
  });
});

it('does not repeat a prefix that the file has', async () => {
  const { config } = load(withHeaders({ A: { file: 'secret', prefix: 'Bearer' } }), 'bearer hunter2');
  expect(await readHeaders(config.webhooks[0]?.headers ?? {})).toEqual({ a: 'bearer hunter2' });
});

it.each([
  ['secret', '\n', 'is empty'],
  ['secret', 'hunter2\nB: b\n', 'has a line break'],
  ['secret', 'hunter2\u00e9', 'not printable ASCII'],
  ['secret', 'hunter2'.repeat(1_200), 'the limit is 8192'],
  ['.', '', 'not a regular file'],
  ['hunter2', '', 'ENOENT'],
])('reports the header file of case %# at startup without printing it', async (file, content, why) => {
  const { config } = load(withHeaders({ A: { file } }), content);
  const message = await openTrust(config, { clock: systemClock, log: silentLogger() }).then(String, String);
  expect(message).toMatch(new RegExp(`webhooks\\[0\\]\\.headers\\.A\\.file: .*${why}`));
  expect(message).not.toContain('hunter2');
});

it('hides header values, and warns about a variable in one and about CloudEvents for Slack', () => {
  const headers = { A: '{{ hunter2 }}' };
  const { config, warnings } = load([{ ...valid, url: 'https://hooks.slack.com/hunter2', headers }]);
  expect(warnings.join()).toMatch(/the header A is sent as written.*set format: slack/);
  expect(inspect(config, { depth: null }) + JSON.stringify([config, warnings])).not.toContain('hunter2');
});
