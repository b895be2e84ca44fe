// Runs long-lived clients of a real site through a rotation of the site CA, and then revokes them.

import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../client/index.ts';
import { Service, Site, slipway, timeoutMs } from '../agent/site.ts';

const patience = { timeout: timeoutMs };

test('subscribers receive each event once through a CA rotation, and end when they are revoked', async () => {
  const site = await Site.start();
  const atSite = (...args: string[]) => site.operator(...args, '--site', site.directory);
  const [file, pem] = [join(site.root, 'cmdb.json'), join(site.root, 'pem')];
  const home = { XDG_CONFIG_HOME: site.newDirectory('config') };
  const grant = async () => {
    const flags = ['--viewer', '--provisioner', site.api, '--output', file, '--pem', pem];
    expect(await atSite('operator', 'add', 'cmdb', ...flags)).toMatchObject({ code: 0 });
    expect(await slipway(['context', 'import', file], home)).toMatchObject({ code: 0 });
  };
  await grant();

  // The typed client has PEM files, one command has an imported context, and the other has the site's own files.
  const client = connect({
    provisioner: site.api,
    tlsCert: join(pem, 'cert.pem'),
    tlsKey: join(pem, 'key.pem'),
    tlsCa: join(pem, 'ca.pem'),
    env: {},
    timeoutMs,
  });
  onTestFinished(() => client.close());
  const received: string[] = [];
  const consume = async () => {
    for await (const event of client.events({ position: 'earliest', filter: { types: ['PAUSED'] } }))
      received.push(JSON.stringify(event));
  };
  const ended = consume().catch((error: unknown) => error);
  const follow = ['events', '--earliest', '--follow', '--type', 'paused', '--json', '--timeout', '60s'];
  const imported = new Service(follow, home);
  const own = new Service(follow, site.operatorEnv);
  const dashboard = new Service(['ui', '--no-open', '--timeout', '60s'], home);
  await dashboard.logged(/serving the dashboard/);

  const marks: string[] = [];
  const publish = async () => {
    const mark = `mark-${marks.length}`;
    marks.push(mark);
    expect(await site.operator('pause', mark)).toMatchObject({ code: 0 });
    expect(await site.operator('resume')).toMatchObject({ code: 0 });
    for (const output of [() => received.join(), () => imported.output, () => own.output])
      await expect.poll(() => output().match(/mark-\d+/g), patience).toEqual(marks);
    await client.status();
  };
  await publish();
  for (const step of [1, 2, 3]) {
    const rotate = async () => (await atSite('ca', 'rotate', 'site', '--yes')).stdout;
    await expect.poll(rotate, patience).toContain(`Step ${step} of 3`);
    if (step < 3) await grant();
    else await site.provisioner.logged(/client_no_longer_trusted/);
    await publish();
  }

  // The exit code also depends on how quickly discovery confirms the revocation.
  await atSite('operator', 'revoke', 'cmdb');
  expect(await ended).toMatchObject({ code: 'UNAUTHENTICATED', reason: 'CERTIFICATE_REVOKED' });
  for (const command of [imported, dashboard]) {
    expect(await command.exited).toBe(5);
    expect(command.output).toContain('the certificate has been revoked');
  }
}, 600_000);
