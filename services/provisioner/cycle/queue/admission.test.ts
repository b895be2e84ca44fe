import { describe, expect, it } from 'vitest';
import { everyEventType } from '../../../../test/support/node-events.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import { type Action, type AdmissionState, admission, classifyEvent } from './admission.ts';
import type { BootRelation } from './boots.ts';

type EventType = NodeEvent['type'];

const sightings: EventType[] = ['STARTUP', 'SIGHTED', 'UPGRADED'];
const departures: EventType[] = ['SHUTDOWN', 'EXPIRED'];

// The expected admission table: host state, event types, boot relations, action.
const cells: [AdmissionState, EventType[], BootRelation[], Action][] = [
  ['UNKNOWN', sightings, ['NEW'], 'ADMIT'],
  ['UNKNOWN', [...departures, 'PROVISIONED', 'CONFLICT'], ['NEW'], 'IGNORE'],

  ['QUEUED', sightings, ['CURRENT'], 'REFRESH'],
  ['QUEUED', sightings, ['NEW'], 'REFRESH_AND_FORGET'],
  ['QUEUED', departures, ['CURRENT'], 'RELEASE'],
  ['QUEUED', ['PROVISIONED'], ['CURRENT', 'NEW'], 'RELEASE'],

  ['RUNNING', sightings, ['CURRENT'], 'NOTE'],
  ['RUNNING', sightings, ['NEW'], 'NOTE_AND_SUPERSEDE'],
  ['RUNNING', departures, ['CURRENT'], 'NOTE'],
  ['RUNNING', ['PROVISIONED'], ['CURRENT', 'NEW'], 'NOTE'],

  ['HELD', sightings, ['CURRENT'], 'NOTE'],
  ['HELD', sightings, ['NEW'], 'END_HOLD'],
  ['HELD', departures, ['CURRENT'], 'NOTE'],
  ['HELD', ['PROVISIONED'], ['CURRENT', 'NEW'], 'NOTE'],

  ['BACKING_OFF', sightings, ['CURRENT', 'NEW'], 'NOTE'],
  ['BACKING_OFF', departures, ['CURRENT'], 'RELEASE'],
  ['BACKING_OFF', ['PROVISIONED'], ['CURRENT', 'NEW'], 'RELEASE'],

  // A replaced boot, a departure of a boot that is not the current one, and a conflict change nothing.
  ...(['QUEUED', 'RUNNING', 'HELD', 'BACKING_OFF'] as const).flatMap(
    (host): [AdmissionState, EventType[], BootRelation[], Action][] => [
      [host, [...sightings, ...departures, 'PROVISIONED'], ['REPLACED'], 'IGNORE'],
      [host, departures, ['NEW'], 'IGNORE'],
      [host, ['CONFLICT'], ['CURRENT', 'NEW', 'REPLACED'], 'IGNORE'],
    ],
  ),
];

const expected = new Map<string, Action>();
for (const [host, events, boots, action] of cells) {
  for (const event of events) {
    for (const boot of boots) expected.set(`${host} ${event} ${boot}`, action);
  }
}

describe('admission table', () => {
  for (const [host, row] of Object.entries(admission)) {
    const relations: BootRelation[] = host === 'UNKNOWN' ? ['NEW'] : ['CURRENT', 'NEW', 'REPLACED'];
    for (const event of everyEventType) {
      for (const boot of relations) {
        const cell = `${host} ${event} ${boot}`;
        it(`${cell}: ${expected.get(cell)}`, () => {
          expect(row[classifyEvent(event, boot)]).toBe(expected.get(cell));
        });
      }
    }
  }
});
