import { describe, expect, it } from 'vitest';
import {
  breaker,
  causes,
  messages,
  now,
  pause,
  waits,
} from '../../../../../test/support/harnesses/waits-harness.ts';
import type { HostSituation } from './wait.ts';

describe('a queued host', () => {
  const second: HostSituation = { state: 'QUEUED', position: 13 };

  it('reports its position and the busy workers', () => {
    const busy = { workers: { busy: 64, total: 64 } };
    const [wait, ...others] = waits({ situation: second, under: busy });
    expect(others).toEqual([]);
    expect(wait).toEqual({ cause: 'TURN', details: expect.any(String) });
    expect(wait?.details).toBe('The host is at position 13 in the queue, with 64 of 64 workers busy');
  });

  it('waits for a pause to end first', () => {
    const all = waits({ situation: second, under: { pause } });
    expect(causes(all)).toEqual(['PAUSED', 'TURN']);
  });

  it('waits for an open breaker, with the last failure and the time of the next probe', () => {
    const [wait, ...others] = waits({ situation: second, under: { breaker } });
    expect(causes(others)).toEqual(['TURN']);
    expect(wait).toMatchObject({ cause: 'BREAKER', until: now + 4_000 });
    expect(wait?.details).toBe(
      'The helper has failed for every node since 2029-12-31T23:59:30Z, most recently with HELPER_EXIT: exit code 3',
    );
  });

  it('has no breaker deadline while a probe is running', () => {
    const probing = { ...breaker, open: { since: now - 30_000, nextProbeAt: now - 100 } };
    const [wait] = waits({ situation: second, under: { breaker: probing } });
    expect(wait).toMatchObject({ cause: 'BREAKER', until: undefined });
  });

  it('lists a pause before an open breaker', () => {
    expect(causes(waits({ situation: second, under: { breaker, pause } }))).toEqual([
      'PAUSED',
      'BREAKER',
      'TURN',
    ]);
  });

  it('also waits for a sighting if it is stale', () => {
    const all = waits({ situation: second, subject: { isStale: true, lastSightedAt: now - 300_000 } });
    expect(causes(all)).toEqual(['TURN', 'SIGHTING']);
    expect(messages(all)).toMatch(/last sighted 5m ago/);
  });
});

describe('a running host', () => {
  const call = {
    kind: 'REPLY',
    rpc: 'Configure',
    attempt: 2,
    tries: 5,
    since: now - 3_000,
    until: now + 7_000,
  } as const;
  const lastError = { code: 'UNAVAILABLE', reason: '', message: 'UNAVAILABLE: connection dropped' };
  const running = (progress: Extract<HostSituation, { state: 'RUNNING' }>['progress'], under = {}) =>
    waits({ situation: { state: 'RUNNING', progress }, under });

  it('reports the pending RPC, its attempt and age, and the previous error', () => {
    const [wait] = running({ step: 'CONFIGURE', wait: call, lastError });
    expect(wait).toMatchObject({ cause: 'NODE', until: now + 7_000 });
    expect(wait?.details).toMatch(
      /^The node has not yet replied to Configure, called 3s ago, attempt 2 of 5\. Previous error: UNAVAILABLE: connection dropped$/,
    );
  });

  it('waits for the next attempt', () => {
    const wait = { kind: 'RETRY', attempt: 3, tries: 5, since: now, until: now + 1_500 } as const;
    const [result] = running({ step: 'GET_INVENTORY', wait, lastError });
    expect(result).toMatchObject({ cause: 'NODE', until: now + 1_500 });
    expect(result?.details).toMatch(/^GET_INVENTORY will be retried, attempt 3 of 5\. Previous error/);
  });

  it('waits for GetRunStatus after a lost reply', () => {
    const [wait] = running({ step: 'RESTART', wait: { ...call, rpc: 'GetRunStatus' }, lastError });
    expect(wait?.details).toMatch(/reply to RESTART was lost.*GetRunStatus/);
  });

  it('reports the reason that the node returned', () => {
    const rejection = { code: 'UNAUTHENTICATED', reason: 'PROOF_INVALID', message: 'proof does not match' };
    expect(messages(running({ step: 'GET_JWT', wait: call, lastError: rejection }))).toContain(
      'PROOF_INVALID: proof does not match',
    );
  });

  it('waits for a helper slot', () => {
    const [wait] = running({
      step: 'HELPER',
      wait: { kind: 'HELPER_SLOT', since: now - 90_000 },
      lastError: undefined,
    });
    expect(wait).toEqual({ cause: 'HELPER_SLOT', details: expect.any(String) });
    expect(wait?.details).toBe(
      'No helper slot is free (helper_concurrency 4); 9 runs are waiting, this one for 1m30s',
    );
  });

  it('waits for the helper until its timeout', () => {
    const [wait] = running({
      step: 'HELPER',
      wait: { kind: 'HELPER', since: now - 4_000 },
      lastError: undefined,
    });
    expect(wait).toMatchObject({ cause: 'HELPER', until: now + 6_000 });
  });

  it('waits for signing credentials and reports why they are unusable', () => {
    const why = 'jwt_signing_token /etc/slipway/signer.jwt: it has expired; renew it';
    const [wait] = running({
      step: 'CREDENTIALS',
      wait: { kind: 'CREDENTIALS', why, since: now - 4_000 },
      lastError: undefined,
    });
    expect(wait).toEqual({ cause: 'CREDENTIALS', details: expect.any(String) });
    expect(wait?.details).toContain(why);
  });

  it('waits for nothing while the provisioner itself is working', () => {
    expect(running({ step: 'CREDENTIALS', wait: undefined, lastError: undefined })).toEqual([]);
    expect(running({ step: undefined, wait: undefined, lastError: undefined }, { pause })).toEqual([]);
  });
});
