// Evaluates the queries of the Grafana dashboard in a real Prometheus that scrapes a running cluster.

import { expect, test } from 'vitest';
import { untilBalanced } from '../support/e2e/cluster.ts';
import { operatorEnvironment } from '../support/e2e/fleet-command.ts';
import { webProfile } from '../support/e2e/init-stack.ts';
import { testHelper } from '../support/e2e/workspace.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { hasPrometheus, type Sample, startPrometheus } from '../support/queries/prometheus.ts';
import { dashboardPanels, withVariables } from '../support/queries/shipped.ts';
import { Receiver } from '../support/webhooks/receiver.ts';
import { ClusterSite } from './support/site.ts';

const isInstalled = hasPrometheus();
if (!isInstalled) process.stderr.write('prometheus is not installed: skipping the Grafana queries.\n');

const postgres = sharedPostgres();
const panels = dashboardPanels();
const between = (low: number, high: number) =>
  expect.toSatisfy((value: number) => value > low && value <= high);
const positive = between(0, Number.MAX_VALUE);

test.skipIf(!isInstalled)('every query returns data, and the panels show the state of the site', async () => {
  const [working, failing] = [await Receiver.start(), await Receiver.start()];
  failing.answer = () => 503;
  const settings = {
    server_jwt_validity: '1h',
    helper: `${testHelper('nothing-for.sh')} 4`,
    webhooks: [working.settings('cmdb', { batch: 100 }), failing.settings('pager')],
  };
  const site = await ClusterSite.start(postgres(), settings, [
    { ...webProfile, match: { identity: 'node-0000[12].test' } },
  ]);
  const [{ member: a }, { member: b }] = [await site.addMember('a'), await site.addMember('b')];
  const query = await startPrometheus({
    'slipway-discovery': [site.stack.ports.discoveryMonitor],
    'slipway-provisioner': [a.monitorPort, b.monitorPort],
  });
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  // A rate needs a sample from before the increase.
  await expect.poll(() => query('up == 1')).toHaveLength(3);
  const swarm = await site.addSwarm('node', 4);
  const [atA, atB] = [`127.0.0.1:${a.monitorPort}`, `127.0.0.1:${b.monitorPort}`];

  /** Waits until each panel has these values, by legend. */
  const expectPanels = (expected: Readonly<Record<string, object>>) =>
    expect.poll(() => valuesOf(Object.keys(expected), query)).toMatchObject(expected);

  await expectPanels({ 'Nodes by state': { CONFIRMED: 3, FAILED: 1, WAITING: 0 } });
  const env = { ...operatorEnvironment(site.stack), SLIPWAY_PROVISIONER: a.address };
  expect(await slipway(['update', 'node-00001.test', '--force'], { env })).toMatchObject({ code: 0 });
  await slipway(['fleet'], { env });
  await expectPanels({
    'Failed nodes': { '': 1 },
    'Failed rollbacks': { '': 0 },
    'Enrolment closed': { '': 0 },
    'Updates and renewals': { 'UPDATE CONFIRMED': positive, 'RENEWAL FAILED': 0 },
    'Refused names': { none: 0 },
    'Expired nodes': { '': 0 },
    'Expiring nodes': { '': 0 },
    'First node expires in': { '': between(3_000, 3_600) },
    'Service credentials expire in': { 'provisioner tls': positive, 'discovery tls': positive },
    Streams: { PROVISIONING: 1, KEEP_OPEN: 3, waiting: 0 },
    'Stream problems': { 'refused KEEP_OPEN': 0, evicted: 0 },
    'Open tunnels': { [`127.0.0.1:${site.stack.ports.discoveryMonitor}`]: between(-1, 4) },
    'Tunnel requests': { opened: positive },
    'Unowned partitions': { '': 0 },
    'Members without the database': { '': 0 },
    'Differing members': { '': 0 },
    Members: { ACTIVE: 2, DOWN: 0 },
    'Partitions by member': { [atA]: 128, [atB]: 128 },
    'Lease lapses and database outages': { [`outages ${atA}`]: 0 },
    'Calls between members': { ANSWERED: positive },
    'Webhook lag': { cmdb: 0, pager: positive },
    'Webhook backlog': { cmdb: 0, pager: positive },
    'Webhooks without an owner': { cmdb: 0, pager: 0 },
    'Webhook requests': { 'cmdb DELIVERED': positive, 'pager DELIVERED': 0, 'pager REJECTED': positive },
    'Webhook events': { 'cmdb DELIVERED': positive, 'pager DELIVERED': 0 },
  });

  const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
  const withData = async (name: string) => {
    const results = await Promise.all(queries.map((expr) => query(withVariables(expr, name))));
    return queries.filter((_, index) => results[index]?.some(({ value }) => !Number.isNaN(value)));
  };
  await expect.poll(() => withData('demo')).toEqual(queries);
  // The series that Prometheus generates are not selected by site.
  expect((await withData('other')).filter((expr) => !/\b(?:up|ALERTS)\{/.test(expr))).toEqual([]);

  await Promise.all([swarm.end(), b.end('SIGKILL')]);
  await expectPanels({
    Streams: { PROVISIONING: 0, KEEP_OPEN: 0 },
    'Stream problems': { lost: positive },
    Members: { ACTIVE: 1, DOWN: 1 },
    'Partitions by member': { [atA]: 256 },
    'Nodes by state': { CONFIRMED: 3 },
  });
});

/** Returns the values of each panel's series, named as in its legend. */
async function valuesOf(titles: readonly string[], query: (expr: string) => Promise<Sample[]>) {
  const values: Record<string, Record<string, number>> = {};
  for (const { title, targets } of panels.filter((panel) => titles.includes(panel.title))) {
    for (const { expr, legendFormat } of targets) {
      for (const { labels, value } of await query(withVariables(expr))) {
        const legend = legendFormat.replaceAll(/\{\{(\w+)\}\}/g, (_, label: string) => labels[label] ?? '');
        values[title] = { ...values[title], [legend]: value };
      }
    }
  }
  return values;
}
