// Tests the unary commands of the CLI against fake services: requests, output and exit codes.

import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type {
  DiscoverRequest,
  DiscoverResponse,
  ListNodesRequest,
  ListNodesResponse,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import {
  DiscoverResponse as Discovered,
  ListNodesResponse as Nodes,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { GetFleetHealthResponse } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState, Outcome } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  GetHostResponse,
  GetStatusResponse,
  type ListHostsRequest,
  ListHostsResponse,
  PauseResponse,
  ProvisionHostResponse,
  ReleaseHostResponse,
  ReprovisionHostResponse,
  ResumeResponse,
  type TestHelperRequest,
  TestHelperResponse,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { mutualServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { answering, type FakeServices, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { type SlipwayOptions, type SlipwayResult, slipway } from '../support/fakes/fake-terminal.ts';
import { fromNoon, noon } from '../support/views.ts';
import { ofService, TestSite } from './tls-support.ts';

async function runWithFakes(
  given: FakeServices,
  argv: string[],
  options: SlipwayOptions = {},
): Promise<SlipwayResult> {
  const { address } = await startFakeServices(given);
  const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address, SLIPWAY_DISCOVERY: address };
  return slipway(argv, { now: new Date(noon), ...options, env: { ...env, ...options.env } });
}

describe('slipway status', () => {
  const reply = GetStatusResponse.create({ site: 'lab', startedAt: fromNoon(-60), ready: true });
  const provisioner = { getStatus: answering(() => reply).handler };

  test('prints a human-readable summary', async () => {
    const { code, out, err } = await runWithFakes({ provisioner }, ['status', '--verbose']);
    expect({ code, err }).toEqual({ code: 0, err: '' });
    expect(out).toMatch(/^Site lab .*up for 1 min\nready +yes\n/s);
  });

  test('shows the failed nodes, or that they are unknown', async () => {
    const show = async (answer: () => GetFleetHealthResponse) =>
      (await runWithFakes({ provisioner, fleet: { getFleetHealth: answering(answer).handler } }, ['status']))
        .out;
    const health = GetFleetHealthResponse.create({ nodes: { total: 2, failing: 2 } });
    expect(await show(() => health)).toMatch(/^nodes +2 nodes: 2 failing$/m);
    const outage = () => {
      throw new RpcError(status.UNAVAILABLE, 'no database', { reason: 'STORE_UNAVAILABLE' });
    };
    expect(await show(outage)).toMatch(/^nodes +unknown\n +incomplete: no database$/m);
  });

  test('--json prints every field under its proto JSON name', async () => {
    const { out } = await runWithFakes({ provisioner }, ['status', '--json']);
    expect(JSON.parse(out)).toMatchObject({
      site: 'lab',
      startedAt: '2030-01-01T11:59:00Z',
      ready: true,
      notReadyBecause: '',
      outcomes: [],
    });
  });
});

describe('slipway hosts', () => {
  const page = (request: ListHostsRequest) =>
    ListHostsResponse.create({
      hosts: [{ identity: `n${request.pageToken || 1}`, state: HostState.QUEUED, queuePlace: 3 }],
      nextPageToken: request.pageToken === '' ? '2' : '',
    });

  test('fetches every page', async () => {
    const listHosts = answering(page);
    const argv = ['hosts', '--state', 'queued,backing-off', '--prefix', 'n'];
    const { code, out } = await runWithFakes({ provisioner: { listHosts: listHosts.handler } }, argv);
    expect({ code, out }).toEqual({
      code: 0,
      out: 'IDENTITY  STATE\nn1        queued #3\nn2        queued #3\n',
    });
    const states = [HostState.QUEUED, HostState.BACKING_OFF];
    expect(listHosts.requests).toMatchObject([
      { pageSize: 1000, pageToken: '', states, identityPrefix: 'n' },
      { pageToken: '2' },
    ]);
  });

  test('--json prints one document', async () => {
    const { out } = await runWithFakes({ provisioner: { listHosts: answering(page).handler } }, [
      'hosts',
      '--json',
    ]);
    expect(JSON.parse(out)).toMatchObject({
      hosts: [{ identity: 'n1', state: 'HOST_STATE_QUEUED' }, { identity: 'n2' }],
    });
  });

  test('succeeds if there are no hosts', async () => {
    const listHosts = answering(() => ListHostsResponse.create()).handler;
    expect(await runWithFakes({ provisioner: { listHosts } }, ['hosts'])).toEqual({
      code: 0,
      out: '',
      err: 'no hosts\n',
    });
  });

  test('rejects an unknown state with a suggestion', async () => {
    const { code, err } = await runWithFakes({}, ['hosts', '--state', 'runing']);
    expect(code).toBe(2);
    expect(err).toContain(
      'expected one of QUEUED, RUNNING, HELD, BACKING_OFF, RELEASED; did you mean RUNNING?\n',
    );
  });
});

test.each(['provision', 'reprovision', 'restart', 'shutdown'])(
  'slipway %s suggests --match for a pattern in place of an ID',
  async (command) => {
    const { code, err } = await runWithFakes({}, [command, 'web-*']);
    expect(code).toBe(2);
    expect(err).toContain('use --match');
  },
);

test.each(['host', 'why'])('slipway %s calls GetHost', async (command) => {
  const getHost = answering(() =>
    GetHostResponse.create({ host: { identity: 'n1', state: HostState.HELD } }),
  );
  const { code, out } = await runWithFakes({ provisioner: { getHost: getHost.handler } }, [command, 'n1']);
  expect(code).toBe(0);
  expect(out).toContain('n1');
  expect(getHost.requests).toEqual([{ identity: 'n1' }]);
});

describe('slipway pause and resume', () => {
  const pause = { paused: true, byOperator: true, since: fromNoon(-1), by: 'eve', message: 'switch' };

  test('print the resulting state', async () => {
    const asked = answering(() => PauseResponse.create({ pause }));
    expect(await runWithFakes({ provisioner: { pause: asked.handler } }, ['pause', 'switch'])).toMatchObject({
      code: 0,
      out: 'paused: yes, for 1 s, since 11:59:59; paused by eve: switch\n',
      err: '',
    });
    expect(asked.requests).toEqual([{ message: 'switch' }]);
    const resume = answering(() => ResumeResponse.create({})).handler;
    expect(await runWithFakes({ provisioner: { resume } }, ['resume'])).toMatchObject({
      code: 0,
      out: 'resumed\n',
    });
  });

  test('pause warns that an existing pause keeps its message', async () => {
    const asked = answering(() => PauseResponse.create({ pause }));
    const { code, err } = await runWithFakes({ provisioner: { pause: asked.handler } }, ['pause', 'disks']);
    expect({ code, err }).toEqual({
      code: 0,
      err: 'already paused, so the message was not changed; resume and pause again to change it\n',
    });
  });

  test('resume reports that another operator has paused the site again', async () => {
    const resume = answering(() =>
      ResumeResponse.create({ pause: { paused: true, byOperator: true, by: 'ann' } }),
    ).handler;
    const { out } = await runWithFakes({ provisioner: { resume } }, ['resume']);
    expect(out).toBe('resumed, but still paused: yes, paused by ann\n');
  });
});

describe('commands for one host', () => {
  test('slipway provision', async () => {
    const asked = answering(() =>
      ProvisionHostResponse.create({ host: { identity: 'n1', state: HostState.QUEUED, queuePlace: 1 } }),
    );
    const argv = ['provision', 'n1', '--address', '10.0.0.7:1', '--force'];
    expect(await runWithFakes({ provisioner: { provisionHost: asked.handler } }, argv)).toMatchObject({
      code: 0,
      out: 'n1 is queued (#1)\n',
    });
    expect(asked.requests).toEqual([{ identity: 'n1', address: '10.0.0.7:1', force: true }]);
  });

  test('slipway reprovision', async () => {
    const asked = answering(() =>
      ReprovisionHostResponse.create({
        runId: 'r-1',
        message: 'as you wish',
        restartingIn: { seconds: 2n, nanos: 0 },
      }),
    );
    expect(
      await runWithFakes({ provisioner: { reprovisionHost: asked.handler } }, ['reprovision', 'n1']),
    ).toMatchObject({
      code: 0,
      out: 'n1 restarts into provisioning mode in 2 s (run r-1): as you wish\n',
    });
    expect(asked.requests).toEqual([{ identity: 'n1', address: '' }]);
  });

  test('slipway release', async () => {
    const asked = answering(() =>
      ReleaseHostResponse.create({
        previousState: HostState.RUNNING,
        runId: 'r-1',
        outcome: Outcome.CANCELLED,
      }),
    );
    expect(
      await runWithFakes({ provisioner: { releaseHost: asked.handler } }, ['release', 'n1']),
    ).toMatchObject({
      code: 0,
      out: 'n1 is released; it was running; its run r-1 ended as CANCELLED\n',
    });
  });
});

describe('slipway helper test', () => {
  const fine = {
    outcome: Outcome.PROVISIONED,
    message: 'it would be configured',
    duration: { seconds: 0n, nanos: 5e7 },
  };
  const reply = { configuration: { 'plugin.x': '1' }, hasKey: true };

  test('sends the input unchanged', async () => {
    const asked = answering((_: TestHelperRequest) => TestHelperResponse.create({ ...fine, reply }));
    const input = '{"a": 9007199254740993}';
    const argv = ['helper', 'test', '--input', '-'];
    const { code, out } = await runWithFakes({ provisioner: { testHelper: asked.handler } }, argv, {
      input,
    });
    expect(asked.requests).toEqual([{ input: { $case: 'inputJson', value: input } }]);
    expect(code).toBe(0);
    expect(out).toBe(`a run would end as PROVISIONED
cause          it would be configured
helper         took 50 ms, exit code 0
provides       a private key
configuration  plugin.x = 1
`);
  });

  test('exits with 1 if the run would fail', async () => {
    const failed = { outcome: Outcome.FAILED, reason: 'HELPER_EXIT', exitCode: 3, stderr: 'no such site\n' };
    const testHelper = answering(() => TestHelperResponse.create(failed)).handler;
    const { code, out } = await runWithFakes({ provisioner: { testHelper } }, ['helper', 'test', 'n1']);
    expect(code).toBe(1);
    expect(out).toContain('a run would end as FAILED HELPER_EXIT (the helper exited with an error)\n');
    expect(out).toMatch(/exit code 3\nstderr +no such site\n/);
  });

  test.each([[['helper', 'test']], [['helper', 'test', 'n1', '--input', '-']]])(
    '%j is rejected: exactly one of an identity and --input is required',
    async (argv) => {
      expect(await runWithFakes({}, argv)).toMatchObject({
        code: 2,
        err: expect.stringContaining('either a host ID'),
      });
    },
  );
});

describe('discovery', () => {
  test('slipway nodes fetches every page', async () => {
    const listNodes = answering<ListNodesRequest, ListNodesResponse>(({ pageToken }) =>
      Nodes.create({
        nodes: [
          {
            identity: `n${pageToken || 1}`,
            address: '10.0.0.7:1',
            lastSeen: fromNoon(-4),
            labels: { rack: '7' },
          },
        ],
        nextPageToken: pageToken === '' ? '2' : '',
      }),
    );
    const argv = ['nodes', '--component', 'c', '--label', 'rack=7', '--label', 'room='];
    const { code, out } = await runWithFakes({ discovery: { listNodes: listNodes.handler } }, argv);
    expect({ code, out }).toEqual({
      code: 0,
      out: [
        'IDENTITY  ADDRESS     SEEN  ROUTE   LABELS\n',
        'n1        10.0.0.7:1   4 s  direct  rack=7\n',
        'n2        10.0.0.7:1   4 s  direct  rack=7\n',
      ].join(''),
    });
    expect(listNodes.requests[0]?.filter).toEqual({ components: ['c'], labels: { rack: '7', room: '' } });
  });

  test('slipway discover', async () => {
    const discover = answering<DiscoverRequest, DiscoverResponse>(() =>
      Discovered.create({ sighted: 5, probed: 1 }),
    );
    expect(await runWithFakes({ discovery: { discover: discover.handler } }, ['discover'])).toMatchObject({
      code: 0,
      out: 'sighting 5 nodes, probing 1 target\n',
    });
  });
});

describe('a failed call', () => {
  const refused = (code: status, reason = '') => ({
    provisioner: {
      getHost: answering(() => {
        throw new RpcError(code, 'n1 is not there', { reason });
      }).handler,
    },
  });

  test.each([
    [status.NOT_FOUND, '', 3, 'n1 is not there'],
    [status.UNAVAILABLE, '', 4, 'cannot reach the provisioner at ADDRESS: n1 is not there'],
    [status.UNAVAILABLE, 'NODE_UNREACHABLE', 4, 'n1 is not there'],
    [status.UNAUTHENTICATED, '', 5, 'the provisioner at ADDRESS denied the request: n1 is not there'],
    [status.PERMISSION_DENIED, '', 5, 'the provisioner at ADDRESS denied the request: n1 is not there'],
    [status.FAILED_PRECONDITION, 'PAUSED', 1, 'n1 is not there'],
    [status.INVALID_ARGUMENT, 'ARGUMENT_INVALID', 2, 'n1 is not there'],
    [
      status.INTERNAL,
      '',
      1,
      'the provisioner at ADDRESS failed: n1 is not there (INTERNAL); see its log for details',
    ],
  ])('with status %i %s exits with %i', async (grpcCode, reason, code, message) => {
    const result = await runWithFakes(refused(grpcCode, reason), ['host', 'n1']);
    expect({ ...result, err: result.err.replace(/127\.0\.0\.1:\d+/, 'ADDRESS') }).toEqual({
      code,
      out: '',
      err: `slipway: ${message}\n`,
    });
  });

  test('exits with 4 after a timeout', async () => {
    const getHost = answering(() => new Promise<GetHostResponse>(() => {})).handler;
    const { code, err } = await runWithFakes({ provisioner: { getHost } }, [
      'host',
      'n1',
      '--timeout',
      '100ms',
    ]);
    expect(code).toBe(4);
    expect(err).toMatch(/no response from the provisioner at \S+ within 100ms/);
  });

  test('exits with 4 if the connection is refused', async () => {
    const { code, err } = await slipway(['status', '--insecure', '--provisioner', '127.0.0.1:1']);
    expect(code).toBe(4);
    expect(err).toBe(
      'slipway: cannot reach the provisioner at 127.0.0.1:1: connect ECONNREFUSED 127.0.0.1:1\n',
    );
  });

  test('exits with 1 if the service does not implement the RPC', async () => {
    const { code, err } = await runWithFakes({}, ['status']);
    expect({ code, err }).toEqual({
      code: 1,
      err: expect.stringContaining('GetStatus is not implemented in this version'),
    });
  });
});

describe('with TLS', () => {
  test('presents the client certificate and verifies the server', async () => {
    const site = await TestSite.create();
    const service = await site.hold(ofService('provisioner'));
    const operator = await site.hold({
      name: 'operator',
      usages: ['clientAuth'],
      uris: ['slipway:role:operator'],
    });
    const getStatus = answering(() => GetStatusResponse.create({ site: 'lab', ready: true })).handler;
    const credentials = mutualServerCredentials(service.files);
    const { cert, key, ca } = operator.folder.paths;
    const env = { SLIPWAY_TLS_MODE: '', SLIPWAY_TLS_CERT: cert, SLIPWAY_TLS_KEY: key, SLIPWAY_TLS_CA: ca };
    const given = { provisioner: { getStatus }, credentials };
    expect(await runWithFakes(given, ['status'], { env })).toMatchObject({ code: 0, err: '' });
    const other = await (await TestSite.create()).hold(ofService('operator'));
    const refused = await runWithFakes(given, ['status', '--tls-ca', other.folder.paths.ca], { env });
    expect(refused.code).toBe(2);
    expect(refused.err).toContain('--tls-cert: ');
  });

  test('names each option whose file is missing', async () => {
    const argv = ['status', '--tls-cert', '/no/c.pem', '--tls-key', '/no/k.pem', '--tls-ca', '/no/ca.pem'];
    const { code, err } = await slipway(argv);
    expect(code).toBe(2);
    for (const option of ['--tls-cert: ', '--tls-key: ', '--tls-ca: ']) expect(err).toContain(option);
  });
});

test.each([
  ['reprovision', { ready: true, pause: { paused: true } }, /^warning: .* is paused; run slipway resume\n$/],
  ['reprovision', { notReadyBecause: 'no discovery' }, /^warning: .* not ready: no discovery\n$/],
  ['provision', { breaker: { open: true, reason: 'HELPER_EXIT' } }, /^warning: .*HELPER_EXIT/],
  ['reprovision', { ready: true }, /^$/],
])('%s ID succeeds, and warns only if no run can start: %j', async (command, state, warning) => {
  const provisioner = {
    getStatus: answering(() => GetStatusResponse.create(state)).handler,
    provisionHost: answering(() => ProvisionHostResponse.create()).handler,
    reprovisionHost: answering(() => ReprovisionHostResponse.create({ runId: 'r1' })).handler,
  };
  const { code, out, err } = await runWithFakes({ provisioner }, [command, 'n1', '--json']);
  expect(code).toBe(0);
  expect(JSON.parse(out)).toBeTypeOf('object');
  expect(err).toMatch(warning);
});
