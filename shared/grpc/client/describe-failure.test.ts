import { expect, test } from 'vitest';
import { describeCallFailure } from './describe-failure.ts';

test.each([
  [
    'extracts the system error',
    'No connection established. Last error: Error: connect ECONNREFUSED 10.0.0.7:7412. Resolution note: ',
    'connect ECONNREFUSED 10.0.0.7:7412',
  ],
  [
    'suggests comparing tls.mode after a plaintext connection to a TLS port',
    'No connection established. Last error: Failed to connect (2026-01-01T00:00:00.000Z). Resolution note: ',
    'the other side hung up before it said anything; if this repeats, compare tls.mode on both sides',
  ],
  [
    'suggests checking the port for an unknown method',
    'The server does not implement the method /slipway.x/Report',
    'The server does not implement the method /slipway.x/Report: the address belongs to a different service or ' +
      'listener; check the port',
  ],
  [
    'attributes an HTTP demand for credentials to a proxy',
    'Received HTTP status code 401',
    'Received HTTP status code 401: a proxy or load balancer in front of the service requires HTTP authentication; ' +
      "exempt Slipway's gRPC calls from it",
  ],
  ['describes a deadline without timings', 'Deadline exceeded', 'no answer in time'],
  [
    'describes a timeout after connecting',
    'Deadline exceeded after 2.025s,LB pick: 0.016s,remote_addr=10.0.0.7:7430',
    'no answer within 2 s',
  ],
  [
    'describes a timeout while connecting',
    'Deadline exceeded after 1.999s,name resolution: 0.001s,Waiting for LB pick',
    'no connection within 2 s',
  ],
  [
    'describes a timeout during name resolution',
    'Deadline exceeded after 0.301s,waiting for name resolution',
    'its name was not resolved within 0.3 s',
  ],
  ['leaves other messages unchanged', 'the token has expired', 'the token has expired'],
])('%s', (_name, message, expected) => {
  expect(describeCallFailure(message)).toBe(expected);
});
