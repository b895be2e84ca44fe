import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.js';
import { event, sampleEvents } from '../../../../test/support/provisioning-events.js';
import type { ProvisioningEvent } from '../../model/event.js';
import { StoreError } from '../../store/log-store.js';
import { headerOf } from './header.js';
import { PastRuns } from './past-runs.js';

const runId = newRunId();
const { identity } = event('RUN_STARTED');

function found(...types: ('RUN_STARTED' | 'RUN_FINISHED' | 'NODE_CONFIRMED' | 'HOST_QUEUED')[]) {
  const events: ProvisioningEvent[] = types.map((type) => sampleEvents(identity, runId)[type]);
  const headers = events.map((one, index) => ({ at: index, header: headerOf(one) })).reverse();
  return new PastRuns({ newest: async () => headers }).find(identity, runId);
}

describe('a run of a previous process', () => {
  it('is found by its RUN_FINISHED event', async () => {
    expect(await found('RUN_STARTED', 'RUN_FINISHED', 'HOST_QUEUED')).toEqual({
      confirmed: false,
      endedAt: 1,
      configurationDigest: 'ab'.repeat(32),
    });
  });

  it('is confirmed whether the confirmation precedes or follows RUN_FINISHED', async () => {
    expect(await found('RUN_STARTED', 'RUN_FINISHED', 'NODE_CONFIRMED')).toEqual({ confirmed: true });
    expect(await found('RUN_STARTED', 'NODE_CONFIRMED', 'RUN_FINISHED')).toEqual({ confirmed: true });
  });

  it('is not found if it has no result', async () => {
    expect(await found()).toBeUndefined();
    expect(await found('RUN_STARTED')).toBeUndefined();
  });

  it('is not found if the log cannot be read', async () => {
    const failing = {
      newest: async () => {
        throw new StoreError('it is not open');
      },
    };
    expect(await new PastRuns(failing).find(identity, runId)).toBeUndefined();
  });
});

describe('isUnsettled', () => {
  const { RUN_STARTED: started, RUN_FINISHED: finished, ...others } = sampleEvents(identity, runId);

  it.each<[string, ProvisioningEvent[], boolean]>([
    ['a finished run', [started, finished], true],
    ['a run that a crash interrupted', [started], true],
    ['a missed confirmation', [started, finished, others.CONFIRMATION_MISSED], true],
    ['an unknown run', [event('RUN_STARTED')], false],
    ['a run that sent no configuration', [started, { ...finished, configurationDigest: '' }], false],
    ['a confirmed run', [started, finished, others.NODE_CONFIRMED], false],
    ['a rollback after the run', [started, finished, others.ACTIVATION_FAILED], false],
    ['a rollback during the run', [started, others.ACTIVATION_FAILED, finished], false],
  ])('classifies %s', async (_title, events, expected) => {
    const headers = events.map((one, at) => ({ at, header: headerOf(one) })).reverse();
    expect(await new PastRuns({ newest: async () => headers }).isUnsettled(identity, runId)).toBe(expected);
  });
});
