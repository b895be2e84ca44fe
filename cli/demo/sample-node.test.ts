import { expect, test } from 'vitest';
import { type SampleNode, sampleNodeLines } from './sample-node.ts';

const node: SampleNode = {
  identity: 'n1',
  steps: [
    { step: 'IDENTIFY', tries: 1, duration: 12.4 },
    { step: 'HELPER', tries: 1, duration: 1_250 },
  ],
  confirmedAfterMs: 300,
  files: [
    { path: 'server.conf', settingNames: ['loglevel', 'collectives'] },
    {
      path: '/etc/cert.pem',
      credential: 'TLS_CERTIFICATE',
      certificate: { subject: 'CN=n1', expiresAt: new Date('2030-01-02T03:04:05Z') },
    },
    { path: '/etc/\u001b[2J' },
  ],
};

test('lists the steps in order with their durations, and then the files', () => {
  expect(sampleNodeLines(node)).toEqual([
    'the steps of n1:',
    "  IDENTIFY               12 ms  check the node's name and mode",
    '  DECIDE                 1.2 s  choose its configuration',
    '  confirmed             300 ms  the node reports that it runs this configuration',
    '',
    'it received:',
    '  /etc/\\u{1b}[2J',
    '  /etc/cert.pem  certificate for CN=n1, expires 2030-01-02',
    '  server.conf    settings: loglevel, collectives',
  ]);
});

test('shortens a long list of files, but keeps the certificate and the settings', () => {
  const many = Array.from({ length: 30 }, (_, index) => ({ path: `/a/${index}` }));
  expect(sampleNodeLines({ ...node, files: [...many, ...node.files] }).slice(-3)).toEqual([
    expect.stringContaining('CN=n1'),
    expect.stringContaining('loglevel'),
    '  and 19 more',
  ]);
});
