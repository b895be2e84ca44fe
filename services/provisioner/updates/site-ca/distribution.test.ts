import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { type CaStatement, parseStatements } from '../../../../shared/trust/ca-statement.ts';
import { newCa, statement, type TestCa } from '../../../../test/support/ca-statements.ts';
import { FakeClock, settle } from '../../../../test/support/fakes/fake-clock.ts';
import { identity, provisionedEvent } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { Binding } from '../../model/binding.ts';
import { type NodeAgent, NodeCallError } from '../../model/node-agent.ts';
import { CaDistribution } from './distribution.ts';

const [a, b] = await Promise.all([newCa('a'), newCa('b')]);
const [add, drop] = [statement(1, a, a, b), statement(2, b, b)];
const tlsOf = (own: TestCa, ...cas: TestCa[]) => ({
  chainToRootPem: own.pem,
  caPem: cas.map(({ pem }) => pem).join(''),
});
const behind = { trustedCas: [a.key], caStatement: 0 };

function newSite(nodes: Record<string, typeof behind | undefined>, statements: readonly CaStatement[] = []) {
  const site = {
    clock: new FakeClock(),
    file: { current: statements },
    files: { current: tlsOf(a, a) },
    bound: new Map(Object.keys(nodes).map((name) => [identity(name), {} as Binding])),
    isPaused: false,
    reach: async (_name: string) => {},
    dialled: [] as string[],
    sent: [] as string[],
    warn: vi.fn(),
    checkIn: (name: string, state = behind) => {
      const checkIn = { ...state, updateRunId: undefined, renewalDue: false, routine: true };
      distribution.consider(provisionedEvent(name, 1, undefined, '', { checkIn }));
      return settle();
    },
  };
  const dial = (name: string) => {
    site.dialled.push(name);
    return {
      identify: () => site.reach(name).then(() => ({ identity: name, enrolment: 'bound' })),
      applyCaStatements: async (text: string) => {
        const number = parseStatements(text).at(-1)?.number;
        site.sent.push(`${name}:${number}`);
        return number;
      },
      close: () => {},
    } as unknown as NodeAgent;
  };
  const closed = new AbortController();
  const distribution = new CaDistribution({
    signal: closed.signal,
    trust: { caStatements: site.file, tls: site },
    bindings: { all: site.bound },
    recordOf: (name) => {
      const state = nodes[name];
      return nodeRecord(name, {
        address: '192.0.2.1:7430',
        certificateSha256: 'ab',
        checkIn: state && { ...state, at: 0 },
      });
    },
    dial: (node) => dial(node.identity ?? ''),
    identifyTimeoutMs: 1_000,
    rpcTimeoutMs: 1_000,
    isPaused: () => site.isPaused,
    clock: site.clock,
    random: () => 0.5,
    log: { ...silentLogger(), warn: site.warn },
  });
  distribution.start();
  onTestFinished(() => closed.abort());
  return site;
}

test('sends a new statement to the enrolled nodes that would accept it, unless it is paused', async () => {
  const site = newSite({
    behind,
    retired: behind,
    older: undefined,
    done: { trustedCas: [a.key, b.key], caStatement: 1 },
    fresh: { trustedCas: [b.key], caStatement: 0 },
  });
  site.bound.set(identity('retired'), { retired: {} } as Binding);
  site.file.current = [add];
  site.isPaused = true;
  await site.clock.advance(5_000);
  expect(site.dialled).toEqual([]);
  site.isPaused = false;
  await site.clock.advance(60_000);
  expect([site.dialled, site.sent]).toEqual([['behind'], ['behind:1']]);
});

test('withholds the drop of a CA until the provisioner neither uses nor trusts it', async () => {
  const site = newSite({ n1: { trustedCas: [a.key, b.key], caStatement: 1 } }, [add, drop]);
  for (const tls of [tlsOf(a, a, b), tlsOf(b, a, b)]) {
    site.files.current = tls;
    await site.clock.advance(1_000);
  }
  expect(site.sent).toEqual([]);
  expect(site.warn.mock.lastCall?.[0]).toEqual({ event: 'ca_statement_withheld', statement: 2 });
  site.files.current = tlsOf(b, b);
  await site.clock.advance(1_000);
  expect(site.sent).toEqual(['n1:2']);
});

test('retries with backoff, gives up, and starts again at the next check-in', async () => {
  const site = newSite({ n1: behind });
  site.reach = () =>
    Promise.reject(new NodeCallError({ kind: 'NOT_SENT', code: 'UNAVAILABLE', message: 'down' }));
  site.file.current = [add];
  await site.clock.advance(1_100);
  expect(site.dialled).toHaveLength(1);
  await site.clock.advance(600_000);
  expect(site.dialled).toHaveLength(6);
  expect(site.warn.mock.calls.map(([fields]) => fields.event)).toEqual(['ca_statement_failed']);
  site.reach = async () => {};
  await site.checkIn('n1');
  expect(site.sent).toEqual(['n1:1']);
});

test('dials 32 nodes at once, and silent ones do not delay a node that checks in', async () => {
  const site = newSite(Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`n${index}`, behind])));
  site.reach = (name) => (name === 'n99' ? Promise.resolve() : new Promise(() => {}));
  site.file.current = [add];
  await site.clock.advance(1_000);
  expect(site.dialled).toHaveLength(32);
  await site.checkIn('n99');
  expect(site.sent).toEqual(['n99:1']);
});
