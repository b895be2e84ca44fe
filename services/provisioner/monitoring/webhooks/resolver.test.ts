import { expect, it } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import { ReceiverResolver } from './resolver.ts';

it('runs one lookup at a time, and answers a known name while another lookup hangs', async () => {
  const asked: string[] = [];
  const resolver = new ReceiverResolver((host) => {
    asked.push(host);
    return host === 'good' ? Promise.resolve(['192.0.2.1']) : new Promise(() => {});
  });
  await resolver.resolve('good');
  for (const host of ['dead', 'dead', 'other']) void resolver.resolve(host);
  await settle();
  expect(await resolver.resolve('good')).toEqual(['192.0.2.1']);
  expect(asked).toEqual(['good', 'dead']);
});

it('follows a changed address, keeps it in a DNS outage, and forgets a removed name', async () => {
  const answers = ['192.0.2.1', '192.0.2.2', 'EAI_AGAIN', 'ENOTFOUND', 'ENOTFOUND'];
  const resolver = new ReceiverResolver(async () => {
    const answer = answers.shift() ?? '';
    if (answer.startsWith('E')) throw Object.assign(new Error(answer), { code: answer });
    return [answer];
  });
  const results: string[] = [];
  for (const _ of [...answers]) {
    results.push(await resolver.resolve('host').then(String, String));
    await settle();
  }
  expect(results).toEqual(['192.0.2.1', '192.0.2.1', '192.0.2.2', '192.0.2.2', 'Error: ENOTFOUND']);
});
