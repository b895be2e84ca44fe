import { describe, expect, it } from 'vitest';
import { NodeEventType, NodeSource } from '../../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { wireEvent, wireNode } from '../../../../test/support/fakes/fake-discovery.ts';
import { boot } from '../../../../test/support/node-events.ts';
import { InvalidEventError, toNodeEvent } from './convert.ts';

const bytes = Buffer.from('ab'.repeat(32), 'hex');

describe('a discovery event', () => {
  it('keeps its type and node', () => {
    const types = [
      'STARTUP',
      'SIGHTED',
      'UPGRADED',
      'SHUTDOWN',
      'EXPIRED',
      'PROVISIONED',
      'CONFLICT',
    ] as const;
    for (const type of types) {
      expect(toNodeEvent(wireEvent({ type: NodeEventType[type] }), 'd:1')).toMatchObject({
        type,
        node: { identity: 'a.example.net', discovery: 'd:1', source: 'REPORTED' },
      });
    }
  });

  it('has lower-case identifiers and hex digests', () => {
    const event = wireEvent({
      type: NodeEventType.PROVISIONED,
      node: wireNode({ identity: 'A.Example.NET', certificateSha256: bytes, source: NodeSource.PROBED }),
      runId: '0192F0C0-0000-7000-8000-000000000001',
      configurationDigest: bytes,
    });
    expect(toNodeEvent(event, 'd:1')).toEqual({
      type: 'PROVISIONED',
      node: {
        identity: 'a.example.net',
        bootId: '00000000-0000-4000-8000-000000000001',
        address: '127.0.0.1:1',
        certificateSha256: 'ab'.repeat(32),
        source: 'PROBED',
        discovery: 'd:1',
        epoch: 'epoch-1',
        reported: { version: '1.0.0', labels: {} },
      },
      runId: '0192f0c0-0000-7000-8000-000000000001',
      configurationDigest: 'ab'.repeat(32),
    });
  });

  it('drops an invalid run ID and digest', () => {
    const event = wireEvent({
      type: NodeEventType.PROVISIONED,
      runId: 'junk',
      configurationDigest: bytes.subarray(1),
    });
    expect(toNodeEvent(event, 'd:1')).toMatchObject({ runId: undefined, configurationDigest: '' });
  });

  it("contains both addresses and the newcomer's boot ID in a conflict", () => {
    const event = wireEvent({
      type: NodeEventType.CONFLICT,
      newcomer: wireNode({ address: '[2001:db8::1]:2', bootId: boot(2) }),
    });
    expect(toNodeEvent(event, 'd:1')).toMatchObject({
      node: { address: '127.0.0.1:1' },
      newcomerAddress: '[2001:db8::1]:2',
      newcomerBootId: boot(2),
    });
  });

  const broken: [string, Parameters<typeof wireEvent>[0]][] = [
    ['without a node', { node: undefined }],
    ['of an unknown type', { type: 99 as never }],
    ['without a type', { type: NodeEventType.UNSPECIFIED }],
    ['with an invalid identity', { node: wireNode({ identity: 'a b' }) }],
    ['with an invalid boot ID', { node: wireNode({ bootId: '1' }) }],
    ['with a host name as its address', { node: wireNode({ address: 'a.example.net:1' }) }],
    ['at port 0', { node: wireNode({ address: '127.0.0.1:0' }) }],
    ['without an address', { node: wireNode({ address: '' }) }],
    ['with half a certificate hash', { node: wireNode({ certificateSha256: bytes.subarray(16) }) }],
  ];
  for (const [name, over] of broken) {
    it(`${name} is invalid`, () => {
      expect(() => toNodeEvent(wireEvent(over), 'd:1')).toThrow(InvalidEventError);
    });
  }
});

describe('an activation failure', () => {
  const runId = '0192f0c0-0000-7000-8000-000000000001';
  const convert = (
    activationFailure: { runId: string; message: string },
    type: NodeEventType = NodeEventType.SIGHTED,
  ) => toNodeEvent(wireEvent({ type, node: wireNode({ activationFailure }) }), 'd:1');

  it.each(['STARTUP', 'SIGHTED', 'UPGRADED'] as const)('is part of %s, limited to 2,048 bytes', (type) => {
    expect(convert({ runId, message: 'é'.repeat(2_000) }, NodeEventType[type])).toMatchObject({
      activationFailure: { runId, message: 'é'.repeat(1_024) },
    });
  });

  it.each([
    [{ message: 'in other words', cause: 'CUT_OFF' }, 'CUT_OFF'],
    [{ message: 'in other words', cause: 'CUT_OFF', rollbackFailed: true }, 'ROLLBACK_FAILED'],
    [{ message: 'agent 0.5.0 failed 5 starts in a row, so agent 0.4.0 runs again' }, 'AGENT_FELL_BACK'],
  ])('has a cause for %j', (failure, cause) => {
    expect(convert({ runId, ...failure })).toMatchObject({ activationFailure: { cause } });
  });

  it('is dropped if its run ID is invalid', () => {
    expect(convert({ runId: 'x', message: '' })).not.toHaveProperty('activationFailure');
  });
});
