import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { ConfigureRequest, NodeAgentServiceService } from '../../../shared/gen/slipway/node/v1/node.ts';
import { snapshot } from '../../support/directory-snapshot.ts';
import { callerWith } from './caller.ts';
import { Site, slipway } from './site.ts';

test("every call except Identify requires the provisioner's certificate from the site's CA", async () => {
  const site = await Site.start();
  await site.provisioner.stop();
  await slipway(['certs', 'dev', join(site.root, 'foreign')]);
  const { port } = await freePorts(['port']);
  const settings = {
    SLIPWAY_IDENTITY: 'n1',
    SLIPWAY_CALL_HOME: 'false',
    SLIPWAY_LISTEN: `127.0.0.1:${port}`,
  };
  const first = site.agent(settings);
  await first.logged(/reported to discovery/);
  await first.stop();
  // The CA that the token pins was cached, so authentication works without discovery.
  await site.agent({ ...settings, SLIPWAY_DISCOVERY: '127.0.0.1:1' }).logged(/waiting to be provisioned/);

  const { identify: _open, ...protectedMethods } = NodeAgentServiceService;
  const { configure } = NodeAgentServiceService;
  const request = configure.requestSerialize(
    ConfigureRequest.fromPartial({ configurationJson: '{"a":"1"}' }),
  );
  const before = snapshot(site.directory);
  for (const [certificate, expected] of [
    [undefined, status.UNAUTHENTICATED],
    [join(site.root, 'foreign/provisioner'), status.UNAUTHENTICATED],
    [join(site.directory, 'certs/operator'), status.PERMISSION_DENIED],
    [join(site.directory, 'certs/discovery'), status.PERMISSION_DENIED],
  ] as const) {
    const call = await callerWith(site, port, certificate);
    for (const { path } of Object.values(protectedMethods)) {
      expect([path, await call(path, path === configure.path ? request : undefined)]).toEqual([
        path,
        expected,
      ]);
    }
  }
  expect(snapshot(site.directory)).toEqual(before);

  const call = await callerWith(site, port, join(site.directory, 'certs/provisioner'));
  expect(await call(configure.path, request)).toBe(status.OK);
});
