import { expect, test } from 'vitest';
import { UsageError } from './command-line.js';
import { parseBenchOptions } from './options.js';

test('without options a measure has those that the usage names', () => {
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

test('ed25519 turns jwt on, as in the provisioner', () => {
  const features = (list: string) => parseBenchOptions(['bare', '--features', list])?.fleet.features;
  expect(features('ed25519')).toEqual({ jwt: true, ed25519: true });
  expect(features('jwt')).toEqual({ jwt: true, ed25519: false });
  expect(features('none')).toEqual({ jwt: false, ed25519: false });
});

test('sizes are numbers with commas between them', () => {
  expect(parseBenchOptions(['growth', '--sizes', '100,200'])?.sizes).toEqual([100, 200]);
});

test('all that cannot be used is said at once', () => {
  const words = [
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
  expect(() => parseBenchOptions(words)).toThrow(UsageError);
  expect(() => parseBenchOptions(words)).toThrow(
    [
      '--features pki: expected none, or of jwt and ed25519',
      '--tls maybe: expected required or insecure',
      '--sizes 1,x: expected numbers from 1 to 200000, with commas between them',
      'fast: expected one of bare, provision, helper, watch, subscribers, registry, growth, overload',
      '--nodes 0: expected a whole number from 1 to 200000',
      '--within soon: expected a duration such as 1s',
    ].join('\n'),
  );
});

test('an option that the measure would not look at is refused', () => {
  const words = ['overload', '--sizes', '10', '--personas', 'healthy=1'];
  expect(() => parseBenchOptions(words)).toThrow(
    [
      '--sizes: overload has no such option; it is for watch, subscribers, registry, growth',
      '--personas: overload has no such option; it is for provision',
    ].join('\n'),
  );
  expect(() => parseBenchOptions(['bare', '--outage', '1s', '--steady', '1s'])).toThrow(
    '--outage: bare has no such option; it is for overload\n--steady: bare has no such option; it is for overload',
  );
});

test('personas are looked at before anything is measured', () => {
  const personas = (list: string) => parseBenchOptions(['provision', '--personas', list])?.personas;
  expect(personas('healthy=9,slow=1')).toBe('healthy=9,slow=1');
  expect(() => personas('healthi=1')).toThrow(UsageError);
  expect(() => personas('healthi=1')).toThrow('--personas healthi: unknown persona');
});

test('without a measure nothing is measured', () => {
  expect(() => parseBenchOptions([])).toThrow('the measure: expected one of bare');
  expect(parseBenchOptions(['--help'])).toBeUndefined();
});

test('an option that there is not is named, without advice on positional arguments', () => {
  expect(() => parseBenchOptions(['provision', '--nodez', '5'])).toThrow(/^Unknown option '--nodez'$/);
});

test('growth is of fleets that start within a minute, with a helper that stays', () => {
  expect(parseBenchOptions(['growth'])?.fleet).toMatchObject({
    withinMs: 60_000,
    helper: 'persistent-python',
  });
  expect(parseBenchOptions(['growth', '--helper', 'exec-sh'])?.fleet.helper).toBe('exec-sh');
});

test('growth warms the services with a number of nodes', () => {
  expect(parseBenchOptions(['growth', '--warm', '5000'])?.warmNodes).toBe(5_000);
  expect(() => parseBenchOptions(['growth', '--warm', 'yes'])).toThrow('--warm yes: expected a whole number');
});

test.each([
  ['--nodes', '20', '--nodes: growth has no such option'],
  ['--rounds', '2', '--rounds: growth has no such option'],
  ['--pace', '0s', '--pace 0s: expected at least 1s'],
])('growth refuses %s %s', (flag, value, problem) => {
  expect(() => parseBenchOptions(['growth', flag, value])).toThrow(problem);
});

test('groups are those that the services take', () => {
  expect(parseBenchOptions(['bare', '--groups', 'X25519,P-256'])?.fleet.groups).toEqual(['X25519', 'P-256']);
  expect(() => parseBenchOptions(['bare', '--groups', 'fast'])).toThrow('--groups fast: expected');
});
