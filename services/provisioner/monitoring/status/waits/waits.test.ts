import { describe, expect, it } from 'vitest';
import {
  breaker,
  causes,
  messages,
  now,
  pause,
  waits,
} from '../../../../../test/support/harnesses/waits-harness.js';
import { adviceByReason } from '../../../diagnosis/remediation.js';
import type { HostSituation } from './wait.js';

describe('a queued host', () => {
  const second: HostSituation = { state: 'QUEUED', position: 13 };

  it('reports its position, the busy workers and an estimated start time', () => {
    const busy = { workers: { busy: 64, total: 64 }, runsPerSecond: 0.5 };
    const [wait, ...others] = waits({ situation: second, under: busy });
    expect(others).toEqual([]);
    expect(wait).toMatchObject({ cause: 'TURN', until: undefined });
    expect(wait?.message).toBe(
      '12 hosts are ahead of it in the queue; all 64 workers are busy. At the current rate, its run will start at ' +
        'about 2030-01-01T00:00:24Z. What to do: Increase workers if the wait is too long',
    );
  });

  it('reports that it is next', () => {
    expect(messages(waits({ situation: { state: 'QUEUED', position: 1 } }))).toBe(
      'The host is next in the queue; 3 of 64 workers are busy',
    );
    const one = { workers: { busy: 1, total: 1 } };
    expect(messages(waits({ situation: { state: 'QUEUED', position: 1 }, under: one }))).toMatch(
      /; the only worker is busy$/,
    );
  });

  it('waits for a pause to end first', () => {
    const all = waits({ situation: second, under: { pause, runsPerSecond: 0.5 } });
    expect(causes(all)).toEqual(['PAUSED', 'TURN']);
    expect(messages(all)).not.toContain('At the current rate');
    expect(messages(all)).toContain('paused at 2029-12-31T23:59:00Z by ops: new switch');
  });

  it('waits for an open breaker, with the last failure and the time of the next probe', () => {
    const [wait, ...others] = waits({ situation: second, under: { breaker } });
    expect(causes(others)).toEqual(['TURN']);
    expect(wait).toMatchObject({ cause: 'BREAKER', until: now + 4_000 });
    expect(wait?.message).toBe(
      'The helper has failed for every node since 2029-12-31T23:59:30Z: 22 failures in a row, most recently HELPER_EXIT: exit ' +
        'code 3. Runs are suspended until it recovers, except for one probe at a time, each with a different node. What to do: ' +
        adviceByReason.HELPER_EXIT,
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

  it('warns that it will be skipped if it is stale', () => {
    const all = waits({ situation: second, subject: { isStale: true, lastSightedAt: now - 300_000 } });
    expect(causes(all)).toEqual(['TURN', 'SIGHTING']);
    expect(messages(all)).toMatch(/last sighted 5m ago.*SKIPPED_STALE/);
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
    expect(wait?.message).toMatch(
      /^The node has not yet replied to Configure, called 3s ago, attempt 2 of 5\. Previous error: UNAVAILABLE: connection dropped\. What to do: Check that the agent is running/,
    );
  });

  it('waits for the next attempt', () => {
    const wait = { kind: 'RETRY', attempt: 3, tries: 5, since: now, until: now + 1_500 } as const;
    const [result] = running({ step: 'GET_INVENTORY', wait, lastError });
    expect(result).toMatchObject({ cause: 'NODE', until: now + 1_500 });
    expect(result?.message).toMatch(/^GET_INVENTORY will be retried, attempt 3 of 5\. Previous error/);
  });

  it('waits for GetRunStatus after a lost reply', () => {
    const [wait] = running({ step: 'RESTART', wait: { ...call, rpc: 'GetRunStatus' }, lastError });
    expect(wait?.message).toMatch(/reply to RESTART was lost.*GetRunStatus/);
  });

  it('gets the advice for the reason that the node returned', () => {
    const rejection = { code: 'UNAUTHENTICATED', reason: 'PROOF_INVALID', message: 'proof does not match' };
    expect(messages(running({ step: 'GET_JWT', wait: call, lastError: rejection }))).toContain(
      adviceByReason.PROOF_INVALID,
    );
  });

  it('waits for a helper slot', () => {
    const [wait] = running({
      step: 'HELPER',
      wait: { kind: 'HELPER_SLOT', since: now - 90_000 },
      lastError: undefined,
    });
    expect(wait).toMatchObject({ cause: 'HELPER_SLOT', until: undefined });
    expect(wait?.message).toBe(
      'No helper slot is free (helper_concurrency 4); 9 runs are waiting, this one for 1m30s. What to do: Increase ' +
        'helper_concurrency, or make the helper faster',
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
    expect(wait).toMatchObject({ cause: 'CREDENTIALS', until: undefined });
    expect(wait?.message).toContain(why);
  });

  it('waits for nothing while the provisioner itself is working', () => {
    expect(running({ step: 'CREDENTIALS', wait: undefined, lastError: undefined })).toEqual([]);
    expect(running({ step: undefined, wait: undefined, lastError: undefined }, { pause })).toEqual([]);
  });
});

it('reports an identity conflict in any state', () => {
  const conflict = { at: now - 60_000, address: '192.0.2.1:1', newcomerAddress: '192.0.2.2:1' };
  for (const situation of [{ state: 'RELEASED' }, { state: 'QUEUED', position: 1 }] as const) {
    expect(messages(waits({ situation, past: { conflict } }))).toMatch(
      /Two machines report this identity: 192\.0\.2\.1:1 and 192\.0\.2\.2:1/,
    );
  }
});
