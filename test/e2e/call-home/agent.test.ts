import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { Site } from '../agent/site.ts';

const named = { SLIPWAY_IDENTITY: 'n1' };

test('without keep-open, a confirmed node closes its stream and the error names slipway agent reset', async () => {
  const site = await Site.start();
  // Many times the window of a tunnel.
  const content = randomBytes(4 << 20);
  site.reply({ files: [{ path: 'large', content: content.toString('base64'), encoding: 'base64' }] });
  site.agent({ ...named, SLIPWAY_CALL_HOME_KEEP_OPEN: 'false' });
  await site.confirmed();
  expect(readFileSync(join(site.directory, 'node/large')).equals(content)).toBe(true);
  const status = JSON.parse((await site.local('status', '--json')).stdout);
  expect(status).toMatchObject({ mode: 'configured', listen: '', streamOpen: false });

  const { code, stderr } = await site.operator('reprovision', 'n1');
  expect(code).not.toBe(0);
  expect(stderr.replaceAll(/\s+/g, ' ')).toMatch(/n1 calls home and is not reachable.*slipway agent reset/);
  await site.local('reset');
  await site.confirmed(2);
});

test('an agent calls home through a CONNECT proxy, and explains a wrong password without showing it', async () => {
  const site = await Site.start();
  const target = 'discovery.example.net:7410';
  const requested = new Set<string | undefined>();
  const proxy = createServer().on('connect', ({ url, headers }, client) => {
    requested.add(url);
    if (headers['proxy-authorization'] !== `Basic ${btoa('edge:p@ss/word')}`) {
      client.on('error', () => {}).end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
      return;
    }
    client.write('HTTP/1.1 200 Connection established\r\n\r\n');
    pipeline(client, connect(Number(site.nodes.split(':')[1]), '127.0.0.1'), client, () => {});
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const through = (password: string) => ({
    ...named,
    // Only the proxy knows this name.
    SLIPWAY_DISCOVERY: target,
    SLIPWAY_PROXY: `http://edge:${password}@127.0.0.1:${(proxy.address() as AddressInfo).port}`,
  });

  const refused = site.agent(through('mistaken'));
  await refused.logged(/HTTP status 407; check the user and password/);
  await refused.stop();
  expect(refused.output).not.toContain('mistaken');

  site.agent(through('p%40ss%2Fword'));
  await site.confirmed();
  expect((await site.operator('reprovision', 'n1')).code).toBe(0);
  await site.confirmed(2);
  expect([...requested]).toEqual([target]);
});
