// Rolls an update over a large fleet on the fake clock, with the real rollout engine and discovery and their default
// settings. An update is modelled as 3 s of work that needs the node's stream. ROLLOUT_NODES sets the size.

import { expect, test } from 'vitest';
import { PresenceProbe } from '../../../services/provisioner/transport/presence.js';
import { absentPositions } from '../../../services/provisioner/updates/rollouts/rollout.js';
import type { Identity } from '../../../shared/model/identity.js';
import { keyFingerprint } from '../../../shared/trust/node-key.js';
import { seededRandom } from '../../fleets/personas/seeded-random.js';
import { size } from '../../fleets/sizes.js';
import { RolloutSite, refusal } from '../../support/harnesses/rollout-harness.js';
import { startSwitchboard } from '../../support/harnesses/switchboard-harness.js';

const count = size('ROLLOUT_NODES', 3_000);
/** Two hours for 12,000 nodes. */
const maxSeconds = count * 0.6;
const checkIn = { updateRunId: undefined, renewalDue: false, routine: true, trustedCas: [], caStatement: 0 };
const extra = { nodeKey: keyFingerprint(Buffer.alloc(32)), checkIn };

test.each([
  ['spread evenly', (index: number) => index % 12 < 5],
  ['sorted last', (index: number) => index < (count * 5) / 12],
])(
  `updates ${count} nodes in time if those without a stream are %s`,
  { timeout: 600_000 },
  async (_, keepsOpen) => {
    const random = seededRandom(1);
    const names = Array.from({ length: count }, (_, index) => `n${100_000 + index}`);
    const site = new RolloutSite(names);
    const { clock } = site;
    const { switchboard, boot, events } = await startSwitchboard({}, clock);
    const nodes = names.map((name, index) => ({
      ...boot(name),
      keepOpen: keepsOpen(index),
      dueAt: random() * 300_000,
    }));
    const passSecond = async () => {
      await clock.advance(1_000);
      const now = clock.monotonic();
      events.length = 0;
      for (const node of nodes.filter(({ dueAt }) => dueAt <= now)) {
        const { nextReportMs } = await node.report('PROVISIONED', { keepOpen: node.keepOpen, extra });
        node.dueAt = now + nextReportMs * (0.9 + random() * 0.2);
        site.change(node.identity, { address: '192.0.2.1:0', checkIn: { ...checkIn, at: clock.now() } });
      }
    };
    site.workMs = 3_000;
    site.probe = new PresenceProbe({
      tunnels: {
        callIn: async (wanted) => {
          const found = { CONNECTED: [] as string[], EXPECTED: [] as string[], OVERDUE: [] as string[] };
          for (const { identity, silentMs } of wanted)
            found[switchboard.callIn(identity as Identity, silentMs)].push(identity);
          return [{ connected: found.CONNECTED, expected: found.EXPECTED }];
        },
      },
      ...{ dial: () => expect.fail(), identifyTimeoutMs: 0, clock },
    });
    for (const { identity, isHeld } of nodes)
      site.answers[identity] = () => (isHeld() ? undefined : refusal('UNREACHABLE'));
    for (let second = 0; second < 600; second++) await passSecond();
    expect(nodes.filter((node) => !node.isHeld())).toHaveLength((count * 7) / 12);
    const off = nodes.filter((_, index) => index % 20 === 0);
    for (const node of off) {
      node.dueAt = Number.POSITIVE_INFINITY;
      if (node.isHeld()) node.lose();
    }

    const id = await site.member().start('UPDATE', { batchSize: 10, waitMs: 600_000 });
    let seconds = 0;
    for (; seconds < maxSeconds && (await site.store.get(id))?.state === 'RUNNING'; seconds++)
      await passSecond();
    const rollout = (await site.store.get(id)) ?? expect.fail();
    expect(rollout).toMatchObject({
      state: 'FINISHED',
      counts: { SUCCEEDED: count - off.length, FAILED: 0 },
    });
    expect(absentPositions(rollout).map((position) => names[position])).toEqual(
      off.map(({ identity }) => identity),
    );
    let changing = 0;
    expect(Math.max(...site.effects.map((effect) => (changing += effect.startsWith('+') ? 1 : -1)))).toBe(10);
    process.stdout.write(`${count} nodes took ${Math.round(seconds / 60)} simulated minutes\n`);
  },
);
