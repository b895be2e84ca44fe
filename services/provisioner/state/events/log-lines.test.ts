import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { loggerTo } from '../../../../shared/telemetry/logger.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import { logLines } from './log-lines.ts';

const runId = newRunId();
const name = identity('a.example.net');
const of = { identity: name, runId };

const run: ProvisioningEvent[] = [
  event('HOST_QUEUED', { identity: name }),
  event('RUN_STARTED', of),
  event('STEP_COMPLETED', of),
  event('STEP_FAILED', of),
  event('RUN_FINISHED', {
    ...of,
    outcome: 'FAILED',
    reason: 'RPC_FAILED',
    message: 'connection dropped',
    durationMs: 12.6,
    nextState: 'RELEASED',
    nextStateMs: undefined,
    failuresInRow: 1,
  }),
  event('HOST_RELEASED', { identity: name }),
];

function logged(level: 'debug' | 'info', events: readonly ProvisioningEvent[]) {
  const lines: Record<string, unknown>[] = [];
  const sink = logLines(
    loggerTo(
      { write: (line) => lines.push(JSON.parse(line)) },
      { service: 'provisioner', site: 'lab', level },
    ),
  );
  for (const one of events) sink.publish(one);
  return lines;
}

describe('the log of a run', () => {
  it('has one info line with the identity, run ID, outcome, reason and duration', () => {
    const infos = logged('info', run).filter(({ level }) => level === 'info');
    expect(infos).toEqual([
      expect.objectContaining({
        event: 'run_finished',
        identity: 'a.example.net',
        run_id: runId,
        outcome: 'FAILED',
        reason: 'RPC_FAILED',
        duration_ms: 13,
        next_state: 'RELEASED',
        failures_in_row: 1,
        msg: 'run finished: FAILED',
      }),
    ]);
  });

  it('has failed attempts at warn and the rest at debug', () => {
    const levels = logged('debug', run).map(({ level, msg }) => [level, msg]);
    expect(levels).toEqual([
      ['debug', 'host queued'],
      ['debug', 'run started'],
      ['debug', 'step completed'],
      ['warn', 'step failed and is tried again'],
      ['info', 'run finished: FAILED'],
      ['debug', 'host released'],
    ]);
  });
});

it('logs an undo as a warning if it is automatic', () => {
  const undos = [false, true].map((automatic) => event('CHANGE_UNDONE', { automatic }));
  expect(logged('info', undos).map(({ level, msg }) => [level, msg])).toEqual([
    ['info', 'change 0a1b2c3d was undone'],
    ['warn', 'change 0a1b2c3d was undone automatically'],
  ]);
});
