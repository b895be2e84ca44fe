import { expect, test } from 'vitest';
import { UsageError } from './command-line.ts';
import { parseBenchOptions } from './options.ts';

test('uses the defaults listed in the help text', () => {
  expect(parseBenchOptions(['provision'])).toEqual({
    measure: 'provision',
    fleet: {
      nodes: 3_000,
      withinMs: 1_000,
      paceMs: 3_600_000,
      workers: 64,
      helper: 'exec-sh',
      tls: true,
      groups: [],
      features: { jwt: false, ed25519: false },
    },
    personas: undefined,
    rounds: 3,
    outageMs: 30_000,
    steadyMs: 30_000,
    restMs: 120_000,
    longRestMs: 0,
    warmNodes: 0,
    sizes: [],
    json: false,
    keep: false,
  });
});

test('ed25519 implies jwt, as in the provisioner', () => {
  const features = (list: string) => parseBenchOptions(['bare', '--features', list])?.fleet.features;
  expect(features('ed25519')).toEqual({ jwt: true, ed25519: true });
  expect(features('jwt')).toEqual({ jwt: true, ed25519: false });
  expect(features('none')).toEqual({ jwt: false, ed25519: false });
});

test('site starts 25 nodes per second, and fleet uses the default time between check-ins', () => {
  expect(parseBenchOptions(['site', '--nodes', '500'])?.fleet.withinMs).toBe(20_000);
  expect(parseBenchOptions(['fleet'])?.fleet.paceMs).toBe(300_000);
});

test('site and fleet reject flags that would change the settings from slipway init', () => {
  expect(() => parseBenchOptions(['site', '--workers', '8'])).toThrow(UsageError);
  expect(() => parseBenchOptions(['fleet', '--tls', 'insecure'])).toThrow(UsageError);
});

test('parses --sizes as comma-separated numbers', () => {
  expect(parseBenchOptions(['growth', '--sizes', '100,200'])?.sizes).toEqual([100, 200]);
});

test('reports all invalid arguments together', () => {
  const args = [
    'fast',
    '--nodes',
    '0',
    '--within',
    'soon',
    '--tls',
    'maybe',
    '--features',
    'pki',
    '--sizes',
    '1,x',
  ];
  expect(() => parseBenchOptions(args)).toThrow(UsageError);
  expect(() => parseBenchOptions(args)).toThrow(
    [
      '--features pki: expected none or a comma-separated list of jwt and ed25519',
      '--tls maybe: expected required or insecure',
      '--sizes 1,x: expected comma-separated numbers from 1 to 200000',
      '--nodes 0: expected a whole number from 1 to 200000',
      'fast: expected one of bare, provision, helper, watch, subscribers, registry, growth, overload, dashboard, cluster, scale, site, cost, fleet, startup, agent, streams',
      '--within soon: expected a duration such as 1s',
    ].join('\n'),
  );
});

test('rejects options that do not apply to the benchmark', () => {
  const args = ['overload', '--sizes', '10', '--personas', 'healthy=1'];
  expect(() => parseBenchOptions(args)).toThrow(
    [
      '--sizes: overload does not support this option; it applies to watch, subscribers, registry, growth, scale, dashboard',
      '--personas: overload does not support this option; it applies to provision',
    ].join('\n'),
  );
  expect(() => parseBenchOptions(['bare', '--outage', '1s', '--steady', '1s'])).toThrow(
    '--outage: bare does not support this option; it applies to overload\n--steady: bare does not support this option; it applies to overload',
  );
});

test('validates --personas while parsing', () => {
  const personas = (list: string) => parseBenchOptions(['provision', '--personas', list])?.personas;
  expect(personas('healthy=9,slow=1')).toBe('healthy=9,slow=1');
  expect(() => personas('healthi=1')).toThrow(UsageError);
  expect(() => personas('healthi=1')).toThrow('--personas healthi: unknown persona');
});

test('requires a benchmark name unless --help is given', () => {
  expect(() => parseBenchOptions([])).toThrow('benchmark: expected one of bare');
  expect(parseBenchOptions(['--help'])).toBeUndefined();
});

test('names an unknown option without advice on positional arguments', () => {
  expect(() => parseBenchOptions(['provision', '--nodez', '5'])).toThrow(/^Unknown option '--nodez'$/);
});

test('growth defaults to a one-minute start window and a persistent helper', () => {
  expect(parseBenchOptions(['growth'])?.fleet).toMatchObject({
    withinMs: 60_000,
    helper: 'persistent-python',
  });
  expect(parseBenchOptions(['growth', '--helper', 'exec-sh'])?.fleet.helper).toBe('exec-sh');
});

test('parses --warm as a number of nodes', () => {
  expect(parseBenchOptions(['growth', '--warm', '5000'])?.warmNodes).toBe(5_000);
  expect(() => parseBenchOptions(['growth', '--warm', 'yes'])).toThrow('--warm yes: expected a whole number');
});

test.each([
  ['--nodes', '20', '--nodes: growth does not support this option'],
  ['--rounds', '2', '--rounds: growth does not support this option'],
  ['--pace', '0s', '--pace 0s: expected at least 1s'],
])('growth rejects %s %s', (flag, value, problem) => {
  expect(() => parseBenchOptions(['growth', flag, value])).toThrow(problem);
});

test('accepts only TLS groups that the services accept', () => {
  expect(parseBenchOptions(['bare', '--groups', 'X25519,P-256'])?.fleet.groups).toEqual(['X25519', 'P-256']);
  expect(() => parseBenchOptions(['bare', '--groups', 'fast'])).toThrow('--groups fast: expected');
});

test('cost defaults to a small fleet, and --against needs a built checkout', () => {
  expect(parseBenchOptions(['cost', '--without-streams'])).toMatchObject({
    fleet: { nodes: 100, withinMs: 10_000 },
    withoutStreams: true,
  });
  expect(() => parseBenchOptions(['cost', '--against', 'docs'])).toThrow(
    '--against docs: expected a checkout',
  );
});

test('agent and streams measure for whole heartbeat intervals, and only agent includes check-ins', () => {
  expect(parseBenchOptions(['agent'])).toMatchObject({ steadyMs: 900_000, fleet: { paceMs: 300_000 } });
  expect(parseBenchOptions(['streams'])).toMatchObject({
    steadyMs: 90_000,
    fleet: { nodes: 2_000, paceMs: 3_600_000 },
  });
});
