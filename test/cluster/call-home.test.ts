import { expect, onTestFinished, test } from 'vitest';
import { ProvisionerServiceClient } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { clientAs, untilBalanced } from '../support/e2e/cluster.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { ClusterSite } from './support/site.ts';

const postgres = sharedPostgres();
const prefixes = ['east', 'west'];
const identities = prefixes.flatMap((prefix) =>
  [1, 2, 3, 4, 5, 6].map((number) => `${prefix}-0000${number}.test`),
);

test('any member reaches call-home nodes at either discovery instance, also after a takeover', async () => {
  const site = await ClusterSite.start(postgres());
  const [{ member: a }, { member: b }] = await Promise.all([site.addMember('a'), site.addMember('b')]);
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  for (const prefix of prefixes) await site.addSwarm(prefix, 6);
  const client = clientAs('operator', ProvisionerServiceClient, site.stack, a);
  onTestFinished(() => client.close());
  const untilConfirmed = (times: number) =>
    expect
      .poll(() => site.sql("select from $schema.events where type = 'NODE_CONFIRMED'"))
      .toHaveLength(times * identities.length);
  // A node can be confirmed just before its run has ended, and a request during a run is refused.
  const reprovision = (identity: string) =>
    expect
      .poll(() =>
        callUnary(client.reprovisionHost.bind(client), { identity, address: '' }, { timeoutMs: 60_000 }),
      )
      .toBeDefined();

  await untilConfirmed(1);
  await Promise.all(identities.map(reprovision));
  await untilConfirmed(2);

  // The new owner has only the stored records, which do not name the instance that holds each stream.
  await b.end('SIGTERM');
  await untilBalanced([a]);
  await Promise.all(identities.map(reprovision));
  await untilConfirmed(3);
});
