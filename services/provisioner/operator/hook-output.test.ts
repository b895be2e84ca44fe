import { expect, test } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { boot, identity } from '../../../test/support/node-events.ts';
import {
  type CallFailure,
  type NodeAgent,
  NodeCallError,
  type NodeDescription,
} from '../model/node-agent.ts';
import { fetchHookOutput } from './hook-output.ts';

const record = { identity: identity('web-1'), address: '192.0.2.1:7430' };
const managed: NodeDescription = {
  identity: record.identity,
  bootId: boot(1),
  challenge: Buffer.alloc(32),
  provisioning: false,
  version: '0.4.0',
  features: { jwt: true, ed25519: true, pki: true, upgrades: false, managed: true },
  enrolment: 'bound',
};

/** @param failure of GetHookOutput, which otherwise returns "output" */
function fetchFrom(found: NodeDescription, failure?: CallFailure): Promise<string> {
  const agent: Partial<NodeAgent> = {
    identify: async () => found,
    getHookOutput: async () => (failure ? Promise.reject(new NodeCallError(failure)) : 'output'),
    close: () => {},
  };
  const unused = () => expect.unreachable();
  const options = {
    dial: () => agent as NodeAgent,
    firstContact: unused,
    lookup: unused,
    networks: [],
    identifyTimeoutMs: 1000,
    rpcTimeoutMs: 1000,
    clock: systemClock,
  };
  return fetchHookOutput(options, record, new AbortController().signal);
}

test("returns a managed node's output only if its name is bound to its key", async () => {
  expect(await fetchFrom(managed)).toBe('output');
  for (const enrolment of ['pending', undefined] as const)
    await expect(fetchFrom({ ...managed, enrolment })).rejects.toMatchObject({ reason: 'NOT_ENROLLED' });
});

test.each([
  ['UNIMPLEMENTED', '', 'NOT_NOW', 'FEATURE_MISSING'],
  ['FAILED_PRECONDITION', 'NOT_PROVISIONING', 'NOT_NOW', 'NOT_ENROLLED'],
  ['UNAVAILABLE', '', 'UNREACHABLE', 'UNREACHABLE'],
] as const)("reports the node's %s %s as %s %s", async (code, refusal, kind, reason) => {
  const failure = { kind: 'STATUS', code, reason: refusal, message: 'refused' } as CallFailure;
  await expect(fetchFrom(managed, failure)).rejects.toMatchObject({ kind, reason });
});
