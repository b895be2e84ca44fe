// Checks the webhooks' requests with the official CloudEvents SDK. Its `engines` field excludes Node.js 26, so `npm ci`
// would warn if it were in the lock file.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { sampleEvents } from '../support/provisioning-events.ts';
import { run } from '../support/user-shell.ts';
import { deliver, setUp } from '../support/webhooks/delivery.ts';

test.each([1, 5])('the SDK parses and validates every event type, in batches of %i', async (batch) => {
  const project = testFolder();
  await run(
    project,
    'npm',
    'install',
    '--prefix',
    '.',
    '--no-audit',
    '--prefer-offline',
    'cloudevents@10.0.0',
  );
  const { CloudEvent, HTTP } = createRequire(join(project, 'package.json'))('cloudevents');

  const { stores, receiver } = await setUp();
  const samples = Object.values(sampleEvents());
  await deliver(stores, receiver, { batch, types: samples.map(({ type }) => type) });
  for (const sample of samples) stores.events.publish(sample);
  await expect.poll(() => receiver.stored.size).toBe(samples.length);

  for (const { headers, body, events } of receiver.requests) {
    expect([HTTP.toEvent({ headers, body })].flat().map(({ id }) => id)).toEqual(events.map(({ id }) => id));
    for (const event of events) expect(new CloudEvent({ ...event }, true).validate()).toBe(true);
  }
});
