import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { RpcError } from '../../grpc/errors.ts';
import { ReportFailureLog } from './report-failure-log.ts';

test('warns about the first failure immediately, then once a minute with a count', async () => {
  const [clock, warnings] = [new FakeClock(), [] as string[]];
  const failureLog = new ReportFailureLog(clock, (message) => warnings.push(message));
  const refused = new RpcError(status.UNAVAILABLE, 'TLS: certificate has expired');
  for (let second = 0; second < 61; second++) {
    failureLog.record(refused);
    await clock.advance(1_000);
  }
  failureLog.record(new RpcError(status.UNAUTHENTICATED, 'the token expired', { reason: 'TOKEN_INVALID' }));
  expect(warnings).toEqual([
    'a report did not get through: UNAVAILABLE: TLS: certificate has expired',
    'a report did not get through: UNAVAILABLE: TLS: certificate has expired (60 since the last warning)',
  ]);
});

test('does not warn about expected failures', () => {
  const failureLog = new ReportFailureLog(new FakeClock(), () => expect.fail());
  failureLog.record(new RpcError(status.RESOURCE_EXHAUSTED, 'later', { reason: 'RATE_LIMITED' }));
  failureLog.record(new RpcError(status.FAILED_PRECONDITION, 'late', { reason: 'SEQUENCE_STALE' }));
  failureLog.record(new RpcError(status.CANCELLED, 'stopped'));
});
