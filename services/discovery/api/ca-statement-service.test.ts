import { promisify } from 'node:util';
import { type StatusObject, status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { fromStatus } from '../../../shared/grpc/errors.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { formatStatements } from '../../../shared/trust/ca-statement.ts';
import { newCa, statement } from '../../../test/support/ca-statements.ts';
import type { Files } from '../files.ts';
import type { Intake } from '../reports/intake.ts';
import { caStatementService } from './ca-statement-service.ts';

const oldCa = await newCa('old');
const nextCa = await newCa('next');
const addsNextCa = statement(1, oldCa, oldCa, nextCa);
const dropsOldCa = statement(2, nextCa, nextCa);

function setUp() {
  const tls = { files: { current: { chainToRootPem: oldCa.pem, caPem: oldCa.pem } } };
  const caStatements = { current: [addsNextCa, dropsOldCa] };
  const files = { tls, caStatements } as unknown as Files;
  const checkSourceRate = vi.fn<Intake['checkSourceRate']>();
  const stoppedClock = { ...systemClock, monotonic: () => 0 };
  const { getCaStatements } = caStatementService(files, { checkSourceRate }, stoppedClock, silentLogger());
  const call = { request: {}, getPeer: () => '127.0.0.1:1', getPath: () => '', once: () => {} };
  const get = () =>
    promisify(getCaStatements)(call as never).catch((error: StatusObject) => fromStatus(error));
  return { tls, caStatements, checkSourceRate, get };
}

test('withholds unsafe statements, and follows reloads of the TLS files and the statements', async () => {
  const { tls, caStatements, get } = setUp();
  expect(await get()).toEqual({ statementsJson: formatStatements([addsNextCa]) });
  tls.files.current = { chainToRootPem: nextCa.pem, caPem: nextCa.pem };
  expect(await get()).toEqual({ statementsJson: formatStatements([addsNextCa, dropsOldCa]) });
  caStatements.current = [addsNextCa];
  expect(await get()).toEqual({ statementsJson: formatStatements([addsNextCa]) });
});

test('refuses calls that exceed the bandwidth', async () => {
  const { get } = setUp();
  for (let n = 0; n < 32; n++) await get();
  expect(await get()).toMatchObject({
    code: status.RESOURCE_EXHAUSTED,
    reason: 'RATE_LIMITED',
    retryAfterMs: 1_000,
  });
});

test('spends no bandwidth on a source that exceeds its own rate', async () => {
  const { checkSourceRate, get } = setUp();
  checkSourceRate.mockReturnValue({ kind: 'REFUSED', reason: 'SOURCE_RATE_LIMITED', message: 'too fast' });
  for (let n = 0; n < 40; n++) expect(await get()).toMatchObject({ reason: 'SOURCE_RATE_LIMITED' });
  checkSourceRate.mockReturnValue(undefined);
  expect(await get()).toHaveProperty('statementsJson');
});
