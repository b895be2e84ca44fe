// Tests an impostor that holds a valid provisioning token and claims an identity before the real node boots. The token
// allows it to be provisioned, but the conflict is logged, and it loses the identity once its agent stops responding.

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { openCompactToken, publicKeyOf } from '../../support/e2e/compact-tokens.ts';
import { untilConfirmed } from '../../support/e2e/confirmed.ts';
import { linesOf, untilLine, untilRunEnded } from '../../support/e2e/json-log.ts';
import { launchNode } from '../../support/e2e/lone-node.ts';
import { NodeFiles } from '../../support/e2e/node-files.ts';
import { decode } from '../../support/e2e/raw-grpc.ts';
import {
  DiscoveryObserver,
  fleetToken,
  newSigner,
  registryAt,
  submitReport,
} from '../../support/e2e/raw-reports.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { identifyResponse, normalHandlers, startAgent } from './agents.ts';

const identity = 'late.example.net';

test('logs a conflict if an impostor claims an identity first, and provisions the real node once the impostor stops', async () => {
  const { node: port } = await freePorts(['node']);
  const stack = await prepareKeylessStack({
    nodes: 1,
    tls: 'required',
    helper: testHelper('stamped.sh'),
    discovery: { interval: '2s', report_interval: '1s', probe_timeout: '10s' },
    provisioner: { interval: '2s', identify_timeout: '20s' },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  const [bootId, signer, token] = [randomUUID(), await newSigner(), fleetToken(stack)];
  const listenAddress = { host: '127.0.0.66' };
  const agent = await startAgent(
    listenAddress,
    signer,
    normalHandlers(identifyResponse(identity, bootId), token),
  );
  const discovery = `127.0.0.1:${stack.ports.nodes}`;
  const registry = registryAt(stack, discovery);
  const [host = '', agentPort = ''] = agent.address.split(':');
  const reporter = { registry, identity, host, port: Number(agentPort), bootId, signer, token };
  await submitReport(reporter, 'STARTUP');
  expect(await untilRunEnded(stack, identity)).toMatchObject({ outcome: 'PROVISIONED' });
  const configure = agent.calls.find(({ path }) => path.endsWith('/Configure'));
  const { server_jwt } = decode('slipway.node.v1.ConfigureRequest', configure?.request ?? Buffer.of());
  expect(openCompactToken(String(server_jwt)).claims.identity).toBe(identity);

  const observer = new DiscoveryObserver(stack);
  await launchNode(stack, { identity, port, discovery });
  await observer.untilConflict(identity, agent.address, `127.0.0.1:${port}`);
  expect(linesOf(stack.logFile('discovery'))).toContainEqual(
    expect.objectContaining({
      level: 'warn',
      identity,
      address: agent.address,
      newcomer: `127.0.0.1:${port}`,
    }),
  );
  const conflict = await untilLine(stack.logFile('provisioner'), ({ newcomer_address }) => {
    return newcomer_address === `127.0.0.1:${port}`;
  });
  expect(conflict).toMatchObject({ level: 'warn', identity, address: agent.address });

  // The impostor loses the identity once its agent stops responding to probes.
  agent.stop();
  await untilConfirmed(stack, 1, 60_000);
  const files = new NodeFiles(stack, identity);
  expect(openCompactToken(files.read('server.jwt')).claims).toMatchObject({
    identity,
    public_key: publicKeyOf(files.read('server.seed')),
  });
});
