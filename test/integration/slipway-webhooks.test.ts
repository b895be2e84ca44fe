// Tests `slipway webhooks` and the HTTP sender against a running provisioner.

import { once } from 'node:events';
import { chmodSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { makeCertificate } from '../support/certificates.ts';
import { slipway, testFolder } from '../support/fakes/fake-terminal.ts';
import { ChatRoom } from '../support/webhooks/chat-room.ts';
import { Receiver } from '../support/webhooks/receiver.ts';
import { Site } from './provisioner-support.ts';

async function start(...webhooks: readonly object[]) {
  const site = new Site();
  const app = await site.start(['127.0.0.1:1'], { webhooks });
  const run = (...args: readonly string[]) =>
    slipway([...args, '--insecure', '--provisioner', app.addresses.api ?? '']);
  const test = async () => JSON.parse((await run('webhooks', 'test', 'cmdb', '--json')).out);
  return { site, run, test };
}

it('shows the lag and the last error, and skips the failing event', async () => {
  const receiver = await Receiver.start();
  const { site, run } = await start(receiver.settings('cmdb'));
  expect((await run('webhooks')).out).toMatch(/^cmdb +ok +0 +- +never$/m);
  expect((await run('webhooks', 'skip', 'cmdb')).err).toContain('has no failing event');
  receiver.answer = ({ events }, response) => {
    if (events[0]?.type !== 'slipway.paused') return 204;
    response.writeHead(400).end('bad\r\n\u001b[2Jevent');
    return undefined;
  };
  await run('pause');
  await run('resume');
  await expect.poll(async () => (await run('webhooks')).out).toMatch(/^cmdb +retrying +2 /m);
  expect((await run('webhooks')).out).toContain('  HTTP 400: bad \\u{1b}[2Jevent\n  Attempt ');
  expect((await run('status')).out).toMatch(
    /^A webhook is failing.\n +cmdb: retrying, 2 events behind; last error: HTTP 400/m,
  );
  expect(JSON.parse((await run('status', '--json')).out).webhooks).toMatchObject([
    { name: 'cmdb', state: 'WEBHOOK_STATE_RETRYING' },
  ]);

  expect((await run('webhooks', 'skip', 'cmdb')).out).toContain('skipped event 1: slipway.paused, ID ');
  await expect.poll(() => receiver.sequences).toEqual(['2']);
  await expect.poll(async () => (await run('webhooks')).out).toMatch(/^cmdb +ok +0 +- .* ago$/m);
  expect(receiver.sequences).toEqual(['2']);
  expect((await run('events', '--earliest')).out).toMatch(
    /WEBHOOK_SKIPPED .* cmdb skipped by 127\.0\.0\.1$/m,
  );
  expect(await site.line(({ event }) => event === 'webhook_event_skipped')).toMatchObject({
    webhook: 'cmdb',
    event_id: receiver.requests[0]?.id,
    by: '127.0.0.1',
  });
});

it('warns if the secret file becomes world-readable while the provisioner runs', async () => {
  const file = join(testFolder(), 'cmdb.secret');
  const receiver = await Receiver.start();
  writeFileSync(file, receiver.secret, { mode: 0o600 });
  const { site, test } = await start(receiver.settings('cmdb', { secret_file: file }));
  expect(await test()).toMatchObject({ delivered: true });
  chmodSync(file, 0o644);
  expect(await site.line(({ event }) => event === 'file_world_readable')).toMatchObject({ webhook: 'cmdb' });
});

it('says that there are no webhooks, and rejects unknown and invalid names', async () => {
  const { run } = await start();
  expect(await run('webhooks')).toEqual({ code: 0, out: '', err: 'no webhooks are configured\n' });
  expect((await run('webhooks', 'test', 'cmdb')).err).toMatch(/has no webhook cmdb; .* restart/);
  expect((await run('webhooks', 'skip', 'a b')).err).toContain('is not a valid webhook name');
});

it('sends a sample with Basic authentication, and hides the URL if the receiver echoes it', async () => {
  const receiver = await Receiver.start();
  const url = `http://robot:p%40ss@${receiver.address.replace('127.0.0.1', 'localhost')}/T0KEN123?sig=a%2Bbcdefgh`;
  const { run, test } = await start(receiver.settings('cmdb', { url }));
  expect(await run('webhooks', 'test', 'cmdb')).toMatchObject({ code: 0 });
  expect(receiver.requests[0]).toMatchObject({
    url: '/T0KEN123?sig=a%2Bbcdefgh',
    headers: { authorization: `Basic ${btoa('robot:p@ss')}` },
    events: [{ type: 'slipway.test' }],
  });
  receiver.answer = (request, response) =>
    void response
      .writeHead(404)
      .end(`${request.url} a&#43;bcdefgh p@ss ${request.headers.authorization} ${receiver.secret}`);
  expect((await test()).error).toBe(
    'HTTP 404: /[redacted]?sig=[redacted] a&#43;[redacted] [redacted] Basic [redacted]== whsec_[redacted]=',
  );
  expect((await run('webhooks', 'test', 'cmdb')).code).toBe(1);
});

it('sends headers, reads their files for each request, and hides their values if the receiver echoes them', async () => {
  const receiver = await Receiver.start();
  const file = join(testFolder(), 'token');
  writeFileSync(file, 'first/t0ken+abc\n', { mode: 0o600 });
  const headers = {
    Authorization: { file, prefix: 'Token' },
    'User-Agent': 'fleet',
    Long: 'a-'.repeat(4096),
  };
  const { site, test } = await start(receiver.settings('cmdb', { headers }));
  expect(await test()).toMatchObject({ delivered: true });
  writeFileSync(file, 'one\ntwo');
  expect((await test()).error).toMatch(/^headers.Authorization.file: .* has a line break/);
  writeFileSync(file, 'second/s3cret');
  receiver.answer = (request, response) =>
    void response
      .writeHead(401)
      .end(`${request.headers.authorization}, second%2Fs3cret, ${request.headers.long}`);
  expect((await test()).error).toBe('HTTP 401: [redacted], [redacted]%2F[redacted], [redacted]');
  expect(receiver.requests.map((request) => request.headers)).toMatchObject([
    { authorization: 'Token first/t0ken+abc', 'user-agent': 'fleet' },
    { authorization: 'Token second/s3cret' },
  ]);
  chmodSync(file, 0o644);
  expect(await site.line(({ event }) => event === 'file_world_readable')).toMatchObject({ webhook: 'cmdb' });
});

it('tests a Slack webhook, skips a summary, and posts a note without its mention', async () => {
  const room = await ChatRoom.start();
  const { run, test } = await start(room.settings('cmdb', { interval: '1s' }));
  expect(await test()).toMatchObject({ delivered: true });
  expect(room.messages).toEqual([expect.stringContaining('this is a test of the webhook `cmdb`')]);
  expect(room.requests[0]?.headers).not.toHaveProperty('webhook-signature');
  room.status = 404;
  await run('pause');
  await expect.poll(async () => (await run('webhooks')).out).toMatch(/^cmdb +retrying /m);
  expect((await run('webhooks', 'skip', 'cmdb')).out).toContain('skipped the summary of the events up to 1.');
  room.status = 200;
  await run('resume', '<!here> @all');
  await expect.poll(() => room.messages[1]).toMatch(/: 1 event .*\n.*resumed .*`‹!here› @\u200ball`$/);
});

it('follows no redirect, and limits the size of a response', async () => {
  const receiver = await Receiver.start();
  const { test } = await start(receiver.settings('cmdb', { timeout: '1m' }));
  receiver.answer = (_, response) => void response.writeHead(307, { location: '/other' }).end('to /other');
  expect((await test()).error).toBe('HTTP 307: redirects are not followed; change the url');
  expect(receiver.requests).toHaveLength(1);
  // These responses never end.
  receiver.answer = (_, response) => void response.writeHead(500).write('x'.repeat(1 << 20));
  expect((await test()).error).toBe(`HTTP 500: ${'x'.repeat(200)}`);
  receiver.answer = (_, response) => void response.writeHead(200).write('x'.repeat(1 << 20));
  expect(await test()).toMatchObject({ delivered: true });
  receiver.answer = (_, response) =>
    void response.writeHead(101, { connection: 'upgrade', upgrade: 'websocket' }).flushHeaders();
  expect((await test()).error).toContain('closed the connection');
});

it('reports a receiver that hangs or is down', async () => {
  const receiver = await Receiver.start();
  const { test } = await start(receiver.settings('cmdb', { timeout: '100ms' }));
  receiver.answer = () => undefined;
  expect(await test()).toMatchObject({ delivered: false, status: 0, error: 'no response within 100ms' });
  await receiver.stop();
  await expect.poll(test).toMatchObject({ error: 'the receiver refused the connection (ECONNREFUSED)' });
});

it('refuses a certificate that it does not trust', async () => {
  const { certificatePem: cert, keyPem: key } = await makeCertificate();
  const server = createServer({ cert, key }, (_, response) => response.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const { test } = await start((await Receiver.start()).settings('cmdb', { url }));
  expect((await test()).error).toContain('set NODE_EXTRA_CA_CERTS');
});
