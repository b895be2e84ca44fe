import { expect, it } from 'vitest';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import { FanOut } from './fan-out.ts';

const event: ProvisioningEvent = { type: 'PAUSED', by: '', message: '' };

it('publishes an event to every sink even if one throws', () => {
  const failures: unknown[] = [];
  const fanOut = new FanOut((error, failed) => failures.push([error, failed]));
  const [first, last] = [new RecordingSink(), new RecordingSink()];
  const broken = new Error('full');
  fanOut.add(first);
  fanOut.add({
    publish: () => {
      throw broken;
    },
  });
  fanOut.add(last);
  fanOut.publish(event);
  expect([first.events, last.events]).toEqual([[event], [event]]);
  expect(failures).toEqual([[broken, event]]);
});
