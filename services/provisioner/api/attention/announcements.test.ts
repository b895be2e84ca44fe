// Tests that each cause under "Needs attention" is announced once, and ends once.

import { describe, expect, test } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import {
  type AttentionCause,
  findAttention,
  type SiteReport,
} from '../../../../shared/attention/attention.ts';
import { type allKinds, type ProblemKind, problemKinds } from '../../../../shared/attention/kinds.ts';
import { ListChangesResponse } from '../../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { FindingGroup } from '../../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { GetFleetHealthResponse } from '../../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { ListPendingMachinesResponse } from '../../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { GetStatusResponse } from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  ListRolloutsResponse,
  RolloutOperation,
} from '../../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import {
  ListWebhooksResponse,
  WebhookState,
} from '../../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import type { SiteProblem } from '../../model/problem.ts';
import { type FindingCode, findingCodes, rules } from '../../monitoring/diagnosis/rules.ts';
import { viewIntervalMs } from '../../monitoring/problems/fleet-announcer.ts';
import { SiteAnnouncer } from '../../monitoring/problems/site-announcer.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { toSiteAttention } from './convert-attention.ts';

interface Site {
  readonly status?: Parameters<typeof GetStatusResponse.fromPartial>[0];
  readonly problems?: readonly SiteProblem[];
  readonly causes?: FindingGroup[];
  /** The findings that follow from another finding of their node. */
  readonly secondary?: FindingGroup[];
  readonly health?: Partial<GetFleetHealthResponse>;
  readonly pending?: Parameters<typeof ListPendingMachinesResponse.fromPartial>[0];
  readonly rollouts?: Parameters<typeof ListRolloutsResponse.fromPartial>[0];
  readonly changes?: Parameters<typeof ListChangesResponse.fromPartial>[0];
  readonly webhooks?: Parameters<typeof ListWebhooksResponse.fromPartial>[0];
  readonly failedCall?: 'health' | 'pending' | 'rollouts' | 'changes';
}

const untrusted = 'hunter2';

function reportOf(site: Site): SiteReport {
  const { problems = [], causes = [], secondary = [], failedCall } = site;
  const byCode = Map.groupBy([...causes, ...secondary], ({ code }) => code);
  const findings = [...byCode].map(([code, groups]) => ({
    code,
    severity: rules[code as FindingCode].severity,
    count: groups.reduce((sum, { count }) => sum + count, 0),
  }));
  return {
    status: GetStatusResponse.fromPartial({
      ready: true,
      siteProblems: { problems: [...problems] },
      ...site.status,
    }),
    health: GetFleetHealthResponse.fromPartial({ causes, findings, ...site.health }),
    pending: ListPendingMachinesResponse.fromPartial(site.pending ?? {}),
    rollouts: ListRolloutsResponse.fromPartial(site.rollouts ?? {}),
    changes: ListChangesResponse.fromPartial(site.changes ?? {}),
    webhooks: ListWebhooksResponse.fromPartial(site.webhooks ?? {}),
    ...(failedCall && { [failedCall]: undefined }),
  };
}

function cluster() {
  let now = 0;
  const clock = { ...systemClock, monotonic: () => now, now: () => now };
  const store = new MemoryKeyedStore();
  const members = new Map<string, SiteAnnouncer>();
  const published: ProvisioningEvent[] = [];
  const events = { publish: (event: ProvisioningEvent) => void published.push(event) };
  const poll = async (member: string, site: Site) => {
    const announcer =
      members.get(member) ?? new SiteAnnouncer({ store, member, clock, events, isLive: () => true });
    members.set(member, announcer);
    await announcer.announceAttention(toSiteAttention(reportOf(site), now));
    announcer.observeProblems(site.problems ?? []);
    await announcer.announceProblems();
  };
  return {
    restart: () => members.clear(),
    /** Lets two members watch the site, and returns their events as `+KIND subject` or `-KIND subject`. */
    async run(seconds: number, site: Site): Promise<string[]> {
      for (const end = now + seconds * 1000; now < end; now += viewIntervalMs)
        await Promise.all([poll('a', site), poll('b', site)]);
      expect(JSON.stringify(published)).not.toContain(untrusted);
      return published.splice(0).map(labelOf);
    },
  };
}

function labelOf(event: ProvisioningEvent): string {
  if (event.type === 'PROBLEM_STARTED') return `+${event.kind} ${event.subject}`;
  return event.type === 'PROBLEM_ENDED' ? `-${event.kind} ${event.subject}` : event.type;
}

function nodes(code: FindingCode, count = 3, first: { reason?: string; origin?: string } = {}): FindingGroup {
  const { severity, title } = rules[code];
  const identities = ['a', 'b', 'c'].slice(0, count);
  return FindingGroup.fromPartial({
    code,
    severity,
    title,
    count,
    identities,
    first: { details: untrusted, ...first },
  });
}

function problem(kind: string, subject = 'subject'): SiteProblem {
  return { kind, subject, severity: 'WARNING', message: 'why', advice: 'Fix it.' };
}

const update = { operation: RolloutOperation.UPDATE, revision: 'abc', failed: 1 };
const failedRollout: Site = {
  problems: [problem('ROLLOUT_UNRESOLVED', 'r1')],
  rollouts: { rollouts: [{ ...update, id: 'r1', servesFailedProfile: true }] },
  causes: [nodes('UPDATE_FAILED', 1, { origin: 'r1' }), nodes('OUTDATED')],
};
const change = { id: 'c1', title: untrusted, revision: 'abc', undoRevision: 'old', machines: { failed: 1 } };
const failedChange: Site = {
  changes: { changes: [change] },
  causes: [nodes('PROVISIONING_FAILED', 1, { origin: 'abc' })],
};
const unenrolled = nodes('ENROLMENT_PENDING', 1, { origin: 'APPROVAL_REQUIRED' });
const waiting: Site = { pending: { machines: [{ refusal: { identity: 'a' } }] }, causes: [unenrolled] };
const silent = (count: number): Site => ({ causes: [nodes('NOT_CHECKING_IN', count)] });
const failingWebhook: Site = {
  webhooks: { webhooks: [{ name: 'cmdb', state: WebhookState.RETRYING, lastError: untrusted }] },
};

const unlistedKinds: Record<Exclude<keyof typeof allKinds, ProblemKind>, Site> = {
  PAUSED: { status: { pause: { paused: true, message: untrusted } } },
  NOT_READY: { status: { ready: false, notReadyBecause: untrusted } },
  EVENTS_LOST: { status: { log: { lost: 1n } } },
  QUEUE_FULL: { status: { queue: { entries: 1, limit: 1 } } },
};
const shortLived: Site = {
  status: { credentials: [{ name: 'tls.cert', usable: true, expiresAt: new Date(1e8) }] },
};

/** By the kind and the subject of the announcement. The store has these keys, so they must not change. */
const statusSites: Record<string, Site> = {
  'PAUSED site': unlistedKinds.PAUSED,
  'NOT_READY provisioner': unlistedKinds.NOT_READY,
  'EVENTS_LOST event log': unlistedKinds.EVENTS_LOST,
  'QUEUE_FULL queue': unlistedKinds.QUEUE_FULL,
  'MEMBER_DOWN c': { status: { cluster: { members: [{ name: 'c', error: untrusted }] } } },
  'MEMBER_DOWN cluster': { status: { cluster: { unownedPartitions: 1 } } },
  'DISCOVERY_UNREACHABLE discovery': { status: { discoveries: [{ connected: false }] } },
  'WEBHOOK_FAILING cmdb': failingWebhook,
  'CREDENTIAL_EXPIRY tls.cert': shortLived,
};

function siteWithFinding(code: FindingCode): Site {
  const isListed = code === 'CREDENTIALS_EXPIRED' || code === 'CREDENTIALS_EXPIRING';
  return { causes: [nodes(code)], problems: isListed ? [problem('NODE_CREDENTIALS')] : [] };
}

/** The compiler requires each topic and each unlisted kind. The problems and the findings come from their tables. */
const sources: Record<AttentionCause['topic'], [string, Site][]> = {
  SERVICE: [
    ...Object.entries(statusSites),
    ...Object.keys(problemKinds)
      .filter((kind) => kind !== 'NODE_CREDENTIALS' && kind !== 'ROLLOUT_UNRESOLVED')
      .map((kind): [string, Site] => [
        `the problem ${kind} with its nodes`,
        { problems: [problem(kind)], causes: [nodes('PROVISIONING_FAILED', 3, { origin: kind })] },
      ]),
  ],
  NODES: findingCodes
    .filter((code) => rules[code].severity !== 'INFO')
    .map((code) => [code, siteWithFinding(code)]),
  ROLLOUT: [['a failed update', failedRollout]],
  CHANGE: [
    ['a failed first configuration', failedChange],
    [
      'one that has stopped its rollout',
      {
        ...failedChange,
        problems: [problem('ROLLOUT_UNRESOLVED', 'r1')],
        changes: { changes: [{ ...change, rollout: 'r1' }] },
        rollouts: { rollouts: [{ id: 'r1', change: 'c1', needsFollowUp: true }] },
      },
    ],
  ],
  MACHINES: [['a machine that waits for approval', waiting]],
};

describe.each(Object.entries(sources))('an entry about %s', (topic, sites) => {
  test.each(sites)('starts once and ends once, also across a restart: %s', async (_, site) => {
    expect(findAttention(reportOf(site), 0).causes).toMatchObject([{ topic }]);
    const { run, restart } = cluster();
    const [start = '', ...others] = await run(60, site);
    expect([start[0], others]).toEqual(['+', []]);
    restart();
    expect(await run(60, site)).toEqual([]);
    expect(await run(70, {})).toEqual([start.replace('+', '-')]);
  });
});

test.each<[string, Site]>([
  ['outdated nodes', { causes: [nodes('OUTDATED')] }],
  ['a change that undoes itself', failedRollout],
  ['a retry of a webhook', failingWebhook],
])('announces nothing for a moment with %s', async (_, site) => {
  const { run } = cluster();
  expect([await run(60, {}), await run(30, site), await run(60, {})].flat()).toEqual([]);
});

test.each(Object.entries(statusSites))('announces %s after 30 to 40 s', async (key, site) => {
  const { run } = cluster();
  expect([await run(30, site), await run(10, site)]).toEqual([[], [`+${key}`]]);
});

test('takes a stale status for no continuation and no escalation of a listed problem', async () => {
  const { run } = cluster();
  const listed = { problems: [problem('CREDENTIAL_EXPIRY', 'tls.cert')] };
  const whenListedFor = async (seconds: number) =>
    [await run(seconds, listed), await run(10, shortLived), await run(70, {})].flat();
  expect(await whenListedFor(10)).toEqual([]);
  expect(await whenListedFor(60)).toEqual(['+CREDENTIAL_EXPIRY tls.cert', '-CREDENTIAL_EXPIRY tls.cert']);
});

test('announces lost events only once the store can be written', async () => {
  const { run } = cluster();
  const lost = unlistedKinds.EVENTS_LOST;
  const full = { ...lost, problems: [problem('STORE_UNWRITABLE', 'data_dir')] };
  expect(await run(120, full)).toEqual(['+STORE_UNWRITABLE data_dir']);
  expect((await run(70, lost)).sort()).toEqual(['+EVENTS_LOST event log', '-STORE_UNWRITABLE data_dir']);
});

test.each<[string, Site, Site]>([
  ['a member does not answer', silent(1), { health: { unavailable: ['member b'] } }],
  ['nodes are being checked', { causes: [nodes('OUTDATED')] }, { health: { unassessed: 3 } }],
  ['the health is unknown', silent(1), { failedCall: 'health' }],
  ['the rollouts are unknown', failedRollout, { ...failedRollout, failedCall: 'rollouts' }],
  ['the changes are unknown', failedChange, { ...failedChange, failedCall: 'changes' }],
  ['discovery does not answer', waiting, { pending: { unavailable: ['discovery'] } }],
  ['discovery has forgotten a waiting machine', waiting, { causes: [unenrolled] }],
  [
    'a rollout has yet to reach the outdated nodes',
    { causes: [nodes('OUTDATED')] },
    { causes: [nodes('UPDATE_WAITING')], secondary: [nodes('OUTDATED')] },
  ],
  [
    'its early stage becomes a listed problem',
    failingWebhook,
    { ...failingWebhook, problems: [problem('WEBHOOK_FAILING', 'cmdb')] },
  ],
  [
    'a retry fails and the first rollout has work left',
    failedRollout,
    {
      problems: [problem('ROLLOUT_UNRESOLVED', 'r2'), problem('ROLLOUT_UNRESOLVED', 'r1')],
      rollouts: {
        rollouts: [
          { ...update, id: 'r2', servesFailedProfile: true },
          { ...update, id: 'r1', needsFollowUp: true },
        ],
      },
    },
  ],
  [
    'a retry fails with the same revision',
    failedRollout,
    {
      problems: [problem('ROLLOUT_UNRESOLVED', 'r2')],
      rollouts: {
        rollouts: [
          { ...update, id: 'r2', servesFailedProfile: true },
          { ...update, id: 'r1' },
        ],
      },
    },
  ],
])('neither ends nor repeats a cause while %s', async (_, before, during) => {
  const { run, restart } = cluster();
  const [start = ''] = await run(60, before);
  expect(await run(120, during)).toEqual([]);
  restart();
  expect(await run(120, during)).toEqual([]);
  expect(await run(70, {})).toEqual([start.replace('+', '-')]);
});

test.each<[string, Site, Site]>([
  [
    'silent nodes whose credentials have expired',
    silent(3),
    { ...siteWithFinding('CREDENTIALS_EXPIRED'), secondary: [nodes('NOT_CHECKING_IN')] },
  ],
  [
    'a change whose content a rollout has failed with too',
    failedChange,
    { ...failedRollout, changes: { changes: [change] } },
  ],
  [
    'lost events while the disk is full again',
    unlistedKinds.EVENTS_LOST,
    { ...unlistedKinds.EVENTS_LOST, problems: [problem('STORE_UNWRITABLE')] },
  ],
])('does not end the announcement of %s', async (_, before, after) => {
  const { run } = cluster();
  await run(60, before);
  expect(await run(120, after)).toEqual([expect.stringMatching(/^\+/)]);
  expect(await run(70, {})).toEqual([expect.stringMatching(/^-/), expect.stringMatching(/^-/)]);
});

test('ends a cause although other nodes have its finding as a consequence', async () => {
  const { run } = cluster();
  const others = { causes: [nodes('UPDATE_WAITING')], secondary: [nodes('OUTDATED')] };
  await run(60, { causes: [nodes('OUTDATED')] });
  await run(60, { ...others, causes: [nodes('OUTDATED')] });
  expect(await run(60, others)).toEqual(['-NODE_FINDING OUTDATED']);
});

describe('an old cause that never ends', () => {
  const started = ['+NODE_FINDING NOT_CHECKING_IN'];

  test('covers the nodes that follow soon, but not later ones or a tenfold number', async () => {
    const { run } = cluster();
    expect([await run(60, silent(1)), await run(1_000, silent(2))]).toEqual([started, []]);
    expect([await run(60, silent(3)), await run(60, silent(30))]).toEqual([started, started]);
    expect([await run(1_000, silent(1)), await run(60, silent(2))]).toEqual([[], started]);
  });

  test('hides no failure with another revision or reason', async () => {
    const { run } = cluster();
    const failed = (origin: string, reason = 'ACTIVATION_FAILED') =>
      nodes('PROVISIONING_FAILED', 1, { reason, origin });
    const activation = ['+NODE_FINDING PROVISIONING_FAILED ACTIVATION_FAILED'];
    expect(await run(60, { causes: [failed('one')] })).toEqual(activation);
    expect(await run(60, { causes: [failed('retried')] })).toEqual([]);
    const both = [failed('retried'), failed('two')];
    expect(await run(60, { causes: both })).toEqual(activation);
    expect(await run(60, { causes: [...both, failed('two', 'UNREACHABLE')] })).toEqual([
      '+NODE_FINDING PROVISIONING_FAILED UNREACHABLE',
    ]);
  });
});

test('makes one announcement for all the reasons that nodes invent', async () => {
  const causes = [1, 2, 3].map((each) => nodes('PROVISIONING_FAILED', 1, { reason: untrusted + each }));
  expect(await cluster().run(60, { causes })).toEqual(['+NODE_FINDING PROVISIONING_FAILED']);
});

test('damps a cause that flaps, without hiding other nodes', async () => {
  const { run } = cluster();
  const labels: string[] = [];
  for (let round = 0; round < 10; round++) labels.push(...(await run(60, silent(1))), ...(await run(60, {})));
  expect(labels.map((label) => label[0])).toEqual(['+', '-', '+']);
  expect(await run(60, silent(2))).toEqual(['+NODE_FINDING NOT_CHECKING_IN']);
});
