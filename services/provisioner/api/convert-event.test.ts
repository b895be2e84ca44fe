import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Event, EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type { RunId } from '../../../shared/model/identity.ts';
import { event, sampleEvents } from '../../../test/support/provisioning-events.ts';
import type { ProvisioningEvent } from '../model/event.ts';
import { eventEncoder } from './convert-event.ts';

const encode = eventEncoder({ site: 'lab', provisioner: 'p1' });
const at = Date.UTC(2030, 0, 1);

/** Returns true if a field has its protobuf default value. */
function isEmpty(value: unknown): boolean {
  if (Array.isArray(value) || value instanceof Uint8Array) return value.length === 0;
  return value === undefined || value === '' || value === false || value === 0 || value === 0n;
}

function roundTrip(sample: ProvisioningEvent): Event {
  return Event.decode(encode(sample, { sequence: 7, id: 'an-id', at }));
}

describe('an encoded event', () => {
  it.each(Object.values(sampleEvents()))('has the envelope and details of its type: $type', (sample) => {
    const { details, type, ...envelope } = roundTrip(sample);
    expect(envelope).toEqual({
      sequence: 7n,
      id: 'an-id',
      time: new Date(at),
      site: 'lab',
      provisioner: 'p1',
      identity: 'identity' in sample ? sample.identity : '',
      runId: 'runId' in sample ? sample.runId : '',
    });
    expect(type).toBe(EventType[sample.type]);
    const camel = sample.type.toLowerCase().replaceAll(/_./g, ([, letter = '']) => letter.toUpperCase());
    expect(details?.$case).toBe(camel);
  });

  /** Events with every field set, even if the combination is unrealistic. */
  const full: readonly ProvisioningEvent[] = Object.values({
    ...sampleEvents(),
    HOST_QUEUED: event('HOST_QUEUED', { unexpectedReturn: true, requestedBy: 'ops' }),
    RUN_STARTED: event('RUN_STARTED', { failuresInRow: 2 }),
    STEP_FAILED: event('STEP_FAILED', { reason: 'REBOOTED' }),
    RUN_FINISHED: event('RUN_FINISHED', {
      outcome: 'FAILED',
      reason: 'UNREACHABLE',
      message: 'no route to host',
      unsettled: true,
      failuresInRow: 3,
      credentialExpiresAt: Date.UTC(2031, 0, 1),
      bootId: event('RUN_STARTED').bootId,
      upgradedFrom: '1.0',
      cause: 'NO_PROFILE',
      incomplete: 'CONFIGURED',
    }),
    OPERATOR_COMMAND: event('OPERATOR_COMMAND', { unsettled: true, force: true }),
    NODE_CONFIRMED: event('NODE_CONFIRMED', {
      onItsOwnWord: true,
      serviceProblems: [{ name: 'shop', runId: '', message: 'failed', problem: 'UNVERIFIED' }],
    }),
    ACTIVATION_FAILED: event('ACTIVATION_FAILED', { cause: 'AGENT_UPGRADE_FAILED' }),
    UPDATE_FAILED: event('UPDATE_FAILED', { cause: 'CUT_OFF' }),
    RESUMED: event('RESUMED', { message: 'done' }),
  });

  // The content of NODE_CHANGED is the envelope's node.
  it.each(full.filter(({ type }) => type !== 'NODE_CHANGED'))(
    'fills every field of its details: $type',
    (released) => {
      // The released samples keep their bytes, so a later field is added here.
      const laterFields: Readonly<Record<string, object>> = {
        UPDATE_FINISHED: { cause: 'CONFIGURATION_REJECTED' },
      };
      const sample = { ...released, ...laterFields[released.type] };
      const fields = Object.entries(roundTrip(sample).details?.value ?? {});
      expect(fields).not.toEqual([]);
      expect(fields.filter(([, value]) => isEmpty(value))).toEqual([]);
    },
  );

  it('has the bytes that existing logs hold, followed by a checksum', () => {
    const released = JSON.parse(
      readFileSync(new URL('./testdata/event-bytes.json', import.meta.url), 'utf8'),
    );
    const bytesOf = (sample: ProvisioningEvent) => {
      const fixed = 'runId' in sample ? { ...sample, runId: 'a-run' as RunId } : sample;
      const bytes = Buffer.from(encode(fixed, { sequence: 7, id: 'an-id', at }));
      expect(bytes.subarray(-9, -4).toString('hex')).toBe('fdffffff0f');
      return bytes.subarray(0, -9).toString('base64');
    };
    const encoded = full
      .filter(({ type }) => type in released)
      .map((sample) => [sample.type, bytesOf(sample)]);
    expect(Object.fromEntries(encoded)).toEqual(released);
  });

  it('carries the summary of its node, or that the record was deleted', () => {
    const certificate = { kind: 'TLS_CERTIFICATE', name: '/a.pem', serial: '4F', names: ['n1'] } as const;
    const texts = {
      state: 'FAILED',
      reason: 'R',
      profile: 'web',
      revision: 'r',
      address: 'a:1',
      version: '1',
    };
    const node = { ...texts, labels: { rack: 'r1' }, certificates: [{ ...certificate, expiresAt: at }] };
    expect(roundTrip(event('NODE_CHANGED', { node })).node).toEqual({
      ...node,
      deleted: false,
      certificates: [{ ...certificate, expiresAt: new Date(at) }],
    });
    expect(roundTrip(event('NODE_CHANGED', { node: 'DELETED' })).node?.deleted).toBe(true);
  });

  it("contains the run's outcome and the end of the host's next state", () => {
    expect(roundTrip(event('RUN_FINISHED')).details?.value).toMatchObject({
      outcome: Outcome.PROVISIONED,
      nextStateUntil: new Date(at + 60_000),
      failuresInARow: 0,
    });
  });

  it('contains the end of the backoff for a provisioning loop', () => {
    expect(roundTrip(event('PROVISION_LOOP')).details?.value).toMatchObject({
      until: new Date(at + 120_000),
    });
  });

  it('is intact after another event failed to encode', () => {
    const broken = { ...event('STEP_COMPLETED'), tries: 0.5 };
    expect(() => roundTrip(broken)).toThrow();
    expect(roundTrip(event('PAUSED'))).toMatchObject({ type: EventType.PAUSED, id: 'an-id' });
  });

  it('has the digest as bytes', () => {
    const { details } = roundTrip(event('NODE_CONFIRMED'));
    expect(details?.value).toMatchObject({ configurationDigest: Buffer.alloc(32, 0xab) });
  });

  it('truncates text to 4 KiB without splitting a character', () => {
    for (const letter of ['a', 'ö', '語', '🚢']) {
      const { details } = roundTrip(event('STEP_FAILED', { message: letter.repeat(5_000) }));
      const value = details?.$case === 'stepFailed' ? details.value : undefined;
      expect(value?.step).toBe(Step.CONFIGURE);
      const message = value?.message ?? '';
      expect(Buffer.byteLength(message)).toBeLessThanOrEqual(4096);
      expect(Buffer.byteLength(message)).toBeGreaterThan(4080);
      expect(message).toMatch(new RegExp(`^${letter}+…$`, 'u'));
    }
  });
});
