import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { CloudEvent } from './cloud-events.ts';
import { literal } from './slack-literal.ts';
import { Summary } from './slack-summary.ts';
import { defaultTypes, isNoteworthy } from './slack-topics.ts';

function summarise(events: readonly CloudEvent[], site = 'lab'): string {
  const summary = new Summary(site);
  for (const event of events) summary.add(event);
  return summary.text();
}

function event(type: string, details: object, subject?: string, time = '2030-01-02T03:04:05Z'): CloudEvent {
  const data = { [type]: details };
  const name = `slipway.${type.replaceAll(/[A-Z]/g, '_$&').toLowerCase()}`;
  return { type: name, data, time, ...(subject !== undefined && { subject }) } as CloudEvent;
}

const failed = (reason: string, subject: string, message = '', time?: string) =>
  event('runFinished', { outcome: 'OUTCOME_FAILED', reason, message }, subject, time);

it('counts events by type and reason, and lists the latest group last', () => {
  const text = summarise([
    event('paused', { by: 'ann', message: 'first' }),
    ...Array.from({ length: 1_200 }, (_, index) => failed('HELPER_EXIT', `n${index % 600}`, `exit ${index}`)),
    event('updateFailed', { renewal: true, reason: 'CONFIRMATION_MISSED' }, 'a'),
    event('activationFailed', { reason: 'ROLLBACK_FAILED', message: 'hook failed\nits output' }, 'b'),
    event('resumed', { by: 'bob', message: '' }),
    event('paused', { by: 'ann', message: 'second' }, undefined, '2030-01-02T03:09:00Z'),
  ]);
  expect(text.split('\n')).toEqual([
    'Slipway site `lab`: 1,205 events from 2030-01-02 03:04 to 03:09 UTC',
    '• Run failed with `HELPER_EXIT`, 1,200 times: `n0`, `n1`, `n2` and 597 others. Latest message: `exit 1199`',
    '• Renewal failed with `CONFIRMATION_MISSED`: `a`',
    '• Rollback failed, so the workload may be down: `b`. Message: `hook failed`',
    '• Provisioning resumed by `bob`',
    '• Provisioning paused by `ann`, 2 times. Latest message: `second`',
  ]);
});

it('reports an undo by default, and says if it was automatic', () => {
  const undone = { by: 'ann', change: '01234567-89ab', revision: 'ab12' };
  const events = [event('changeUndone', undone), event('changeUndone', { ...undone, automatic: true })];
  expect(defaultTypes).toContain('CHANGE_UNDONE');
  expect(summarise(events.filter(isNoteworthy)).split('\n').slice(1)).toEqual([
    '• Change undone by `ann`. Message: `change 01234567, back to revision ab12`',
    '• A change failed and was undone automatically. Message: `change 01234567 of ann, back to revision ab12`',
  ]);
});

it('reports a pause only by its own event by default, and escapes the names in a finding', () => {
  const finding = { kind: 'NODE_FINDING', subject: 'OUTDATED', message: '1 node: <!here>', advice: 'Plan' };
  const events = [event('problemStarted', { kind: 'PAUSED' }), event('problemStarted', finding)];
  expect(summarise(events.filter(isNoteworthy)).split('\n').slice(1)).toEqual([
    '• Problem (node finding) with `OUTDATED`. Message: `1 node: ‹!here›. Plan`',
  ]);
});

it.each([2, 20, 3_000])(
  'counts every event within 4,000 characters if there are %d long reasons',
  (reasons) => {
    const long = (index: number) => `${index}${'.x'.repeat(300)}`;
    const events = Array.from({ length: 3_000 }, (_, index) =>
      event('stepFailed', { reason: long(index % reasons), by: long(0), message: long(index) }, long(index)),
    );
    const text = summarise([...events, event('breakerOpened', {})]);
    const counts = text
      .split('\n')
      .slice(1)
      .map((line) => Number(/([\d,]+) (?:times|other events?)/.exec(line)?.[1]?.replace(',', '') ?? 1));
    expect(text.length).toBeLessThanOrEqual(4_000);
    expect(counts.reduce((sum, count) => sum + count)).toBe(3_001);
    expect(text).toContain('Runs stopped');
  },
);

const fragments = [
  ...[
    '<!channel>',
    '<!subteam^S1>',
    '<@U1>',
    '<#C1|ops>',
    '@channel',
    '@here',
    '@ann',
    '#ops',
    '~town-square',
  ],
  ...[
    '<https://example.com|a>',
    'https://example.com',
    'www.example.com',
    'example\u3002com',
    'a@example.com',
  ],
  ...['mailto:a', '192.0.2.1', '[a](b)', '![a](b)', '&lt;', '&#64;all', ':fire:', '`', '```', '\\', '*', '|'],
  ...['\n', '\r\n\r\n', '\u2028', '\u0085', '\u202e', '\u200b', ' ', '\u{1f600}', 'x'.repeat(39)],
];

it('keeps all untrusted text in code spans that contain no mention or link', async () => {
  const text = fc.array(fc.constantFrom(...fragments), { maxLength: 8 }).map((parts) => parts.join(''));
  const property = fc.property(text, text, text, text, text, (site, name, reason, by, message) => {
    const lines = summarise([event('stepFailed', { reason, by, message }, name)], site).split('\n');
    expect(lines.map((line) => line.replaceAll(/`[^`]+`/g, 'X'))).toEqual([
      'Slipway site X: 1 event at 2030-01-02 03:04 UTC',
      expect.stringMatching(/^• Step failed(?: with X)?(?: by X)?: X(?:\. Message: X)?$/),
    ]);
    expect(lines.join(' ')).not.toMatch(/[<>&\u202e\p{Cc}\p{Cs}]|[@#~.\u3002][a-z\d]|:[a-z/]|\]\(/u);
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});

it('changes only what it must', () => {
  expect(literal('web-1.example.net: a <b> failed. Größe', 100)).toBe(
    '`web-1.\u200bexample.\u200bnet: a ‹b› failed. Größe`',
  );
  expect(literal('\u{1f600}'.repeat(3), 2)).toBe('`\u{1f600}\u{1f600}…`');
});
