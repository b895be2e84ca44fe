import { expect, test } from 'vitest';
import { nearest } from './nearest.ts';

const settings = [
  'site',
  'nodes',
  'dir',
  'listen',
  'listen_nodes',
  'interval',
  'report_interval',
  'max_nodes',
  'max_nodes_per_source',
  'max_reports_per_source',
  'max_reports_per_second',
  'tls.mode',
  'events.max_count',
];

test.each([
  ['noeds', 'nodes'],
  ['ndoes', 'nodes'],
  ['stie', 'site'],
  ['sites', 'site'],
  ['lisetn', 'listen'],
  ['lissten_node', 'listen_nodes'],
  ['intreval', 'interval'],
  ['itnerval', 'interval'],
  ['intervals', 'interval'],
  ['max_report_per_sec', 'max_reports_per_second'],
  ['maxnodespersource', 'max_nodes_per_source'],
  ['MAX-NODES', 'max_nodes'],
  ['TLS_MODE', 'tls.mode'],
  ['events_max_count', 'events.max_count'],
])('for %s, suggests %s', (name, expected) => {
  expect(nearest(name, settings)).toBe(expected);
});

test.each(['workers', 'helper', 'do', 'x', '', 'token', 'side_effect', 'unknown_thing', 'time', 'lists'])(
  'suggests nothing for %s',
  (name) => {
    expect(nearest(name, settings)).toBeUndefined();
  },
);

test('picks the closest of several candidates', () => {
  expect(nearest('max_reports_per_secnd', settings)).toBe('max_reports_per_second');
  expect(nearest('max_reports_per_sorce', settings)).toBe('max_reports_per_source');
});

test('handles a very long name quickly', () => {
  expect(nearest('x'.repeat(10_000_000), settings)).toBeUndefined();
});
