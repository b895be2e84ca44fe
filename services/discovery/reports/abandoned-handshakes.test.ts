import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { AbandonedHandshakes } from './abandoned-handshakes.ts';

function abandonFrom(...peerIps: string[]) {
  const clock = new FakeClock();
  const failed: string[] = [];
  const handshakes = new AbandonedHandshakes(clock, ({ peerIp }) => failed.push(peerIp));
  for (const peerIp of peerIps)
    handshakes.add({ reason: 'HANDSHAKE_FAILED', peerIp, message: '', abandoned: true });
  return { clock, failed, handshakes };
}

test('reports the handshakes that no report follows within the grace period', async () => {
  const { clock, failed, handshakes } = abandonFrom('10.0.0.1', '10.0.0.1', '10.0.0.2');
  handshakes.tick(false);
  for (const peerIp of ['10.0.0.1', '10.0.0.2', '10.0.0.3']) handshakes.discardOne(peerIp);
  await clock.advance(5000);
  handshakes.tick(false);
  handshakes.tick(false);
  expect(failed).toEqual(['10.0.0.1']);
});

test('reports none while discovery is overloaded', async () => {
  const { clock, failed, handshakes } = abandonFrom('10.0.0.1');
  handshakes.tick(true);
  await clock.advance(5000);
  handshakes.tick(false);
  expect(failed).toEqual([]);
});
