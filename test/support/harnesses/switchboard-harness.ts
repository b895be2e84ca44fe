// Runs discovery on a fake clock, with simulated nodes that call home.

import { expect, onTestFinished } from 'vitest';
import { NodeStream } from '../../../services/discovery/call-home/node-stream.ts';
import { discoverySchema } from '../../../services/discovery/config.ts';
import { Discovery } from '../../../services/discovery/discovery.ts';
import type { Report, ReportType } from '../../../services/discovery/model/announcement.ts';
import { newBootId, parseIdentity } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Metrics } from '../../../shared/telemetry/metrics.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { FakeProber } from '../fakes/fake-prober.ts';

export async function startSwitchboard(settings: Readonly<Record<string, unknown>>, clock = new FakeClock()) {
  const config = discoverySchema.parse({ tls: { mode: 'insecure' }, ...settings });
  const discovery = new Discovery(
    config,
    {
      clock,
      prober: new FakeProber(),
      lookup: async () => [],
      readText: async () => '',
      busyMs: () => 0,
      tokens: undefined,
    },
    new Metrics({ site: 'test', service: 'discovery', processMetrics: false }),
    silentLogger(),
  );
  const events: string[] = [];
  const append = discovery.events.append.bind(discovery.events);
  discovery.events.append = (event) => {
    events.push(`${event.type} ${event.node.identity}`);
    return append(event);
  };
  await discovery.start();
  onTestFinished(() => discovery.stop());
  const { switchboard, intake, registry } = discovery;

  /** Creates a boot that echoes heartbeats. */
  const boot = (name: string) => {
    const id = { identity: parseIdentity(name) ?? expect.fail(), bootId: newBootId(), certificateSha256: '' };
    let sequence = 0n;
    let last: Report | undefined;
    let stream: NodeStream | undefined;
    const newStream = () => {
      const created: NodeStream = new NodeStream(
        {
          sendFrame: () => {},
          sendHeartbeat: (number) => created.receiveEcho(number),
          dismiss: () => (stream = undefined),
          abort: () => expect.fail('the stream was aborted'),
        },
        clock,
        15_000,
      );
      return created;
    };
    return {
      ...id,
      isHeld: () => stream !== undefined,
      report: async (
        type: ReportType = 'ALIVE',
        { keepOpen = false, from = '192.0.2.1', onNewStream = false, extra = {} as Partial<Report> } = {},
      ) => {
        const texts = { component: '', version: '', host: '', digest: '', configurationDigest: '' };
        const fields = { eventId: newBootId(), sequence: ++sequence, port: 0, labels: {}, runId: undefined };
        const report: Report = { ...id, ...texts, ...fields, type, ...extra };
        const outcome = await intake.submit(report, from);
        if (outcome.kind !== 'ACCEPTED') throw new Error(outcome.message);
        last = report;
        if (onNewStream) return switchboard.admit(newStream(), report, outcome.reply, keepOpen);
        const used = stream ?? newStream();
        const admission = switchboard.admit(used, report, outcome.reply, keepOpen);
        stream = admission.held ? used : undefined;
        return admission;
      },
      /** Starts another stream with the last report, which the registry treats as a repeat. */
      reconnect: () => {
        const lease = registry.leaseOf(id.identity) ?? expect.fail();
        stream = newStream();
        return switchboard.admit(stream, last ?? expect.fail(), lease.reply, true);
      },
      lose: () => {
        switchboard.streamEnded(id, stream ?? expect.fail(), 'LOST');
        stream = undefined;
      },
      tunnel: () => switchboard.openTunnel(id, { send: () => {}, close: () => {} }),
    };
  };
  /** Advances the clock while the given boots report every ten seconds. */
  const pass = async (seconds: number, ...reporting: ReturnType<typeof boot>[]) => {
    for (let passed = 0; passed < seconds; passed += 10) {
      await clock.advance(10_000);
      for (const node of reporting) await node.report();
    }
  };
  const snapshot = () => [...switchboard.offered(registry.live())].map(({ identity }) => identity);
  return { clock, config, events, switchboard, registry, boot, pass, snapshot };
}
