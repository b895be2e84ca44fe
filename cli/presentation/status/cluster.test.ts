import { expect, it } from 'vitest';
import { ClusterStatus, Member, MemberState } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { plainView } from '../../../test/support/views.ts';
import { plainText } from '../text/style.ts';
import type { View } from '../text/view.ts';
import { clusterLines, memberTable, problemOf } from './cluster.ts';

const view: View = plainView;
const status = { ready: true, queued: 12, busyWorkers: 3, workers: 64, runsPerSecond: 1.25 };
const common = { version: '0.1.0', state: MemberState.ACTIVE };
const cluster = ClusterStatus.create({
  answeredBy: 'a',
  partitions: 256,
  unownedPartitions: 64,
  members: [
    { ...common, name: 'a', address: '10.0.0.1:7420', partitions: 128, status },
    { ...common, name: 'b', address: '10.0.0.2:7420', partitions: 64, error: 'no answer\u001b[2J' },
    { ...common, name: 'c', address: '10.0.0.3:7420', state: MemberState.DOWN },
  ],
});

it('lists the members with their share, then their problems', () => {
  expect(memberTable(cluster, view)).toEqual([
    'NAME  STATE   PARTITIONS  QUEUED  BUSY  RUNS/S  VERSION  ADDRESS',
    'a     active   128 (50%)      12  3/64     1.3  0.1.0    10.0.0.1:7420',
    'b     active    64 (25%)       -     -       -  0.1.0    10.0.0.2:7420',
    'c     down        0 (0%)       -     -       -  0.1.0    10.0.0.3:7420',
    '',
    'b: left out of the totals: no answer\\u{1b}[2J',
    'c: down',
    '64 partitions without an owner; their nodes wait',
  ]);
});

it('marks the answering member in the status, and adds nothing without a cluster', () => {
  expect(clusterLines(cluster).map(plainText)[0]).toBe('a (this one): 128 partitions (50%)');
  expect(clusterLines(undefined)).toEqual([]);
});

it("lists all of a member's problems", () => {
  const member = Member.create({
    status: { ...status, breakerOpen: true },
    differingSettings: ['helper', 'token'],
  });
  expect(problemOf(member)).toBe(
    "its helper is failing; its settings differ from the answering member's: helper, token",
  );
});
