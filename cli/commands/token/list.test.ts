import { expect, test } from 'vitest';
import { TokenSummary } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { calendarOf } from '../../presentation/text/calendar.ts';
import { tokenLines } from './list.ts';

const now = Date.UTC(2030, 0, 1);
const inHours = (hours: number) => new Date(now + hours * 3_600_000);

test('shows the state, uses, times and limits of each token', () => {
  const issued = { issuedBy: 'ann', issuedAt: inHours(-2), expiresAt: inHours(22), uses: 2 };
  const tokens = [
    { ...issued, identities: ['web-*', 'db-*'], requireApproval: true, ephemeral: toDuration(600_000) },
    { ...issued, usesSpent: 2, expiresAt: undefined },
    { ...issued, usesSpent: 1, expiresAt: inHours(-1) },
    { revokedAt: inHours(0), revokedBy: 'bob' },
  ].map((token, index) => TokenSummary.create({ ...token, fingerprint: `${index}`.repeat(64) }));
  const view = { now, columns: undefined, colour: false, calendar: calendarOf('UTC') };
  expect(tokenLines(tokens, view).map((line) => line.split(/ {2,}/))).toEqual([
    ['FINGERPRINT', 'STATE', 'USED', 'EXPIRES', 'ISSUED', 'BY', 'NOTE'],
    [
      '000000000000',
      'valid',
      '0/2',
      'in 22 h',
      '2 h ago',
      'ann',
      'needs approval, ephemeral (10m), for web-* db-*',
    ],
    ['111111111111', 'exhausted', '2/2', 'never', '2 h ago', 'ann'],
    ['222222222222', 'expired', '1/2', '1 h ago', '2 h ago', 'ann'],
    ['333333333333', 'revoked', '-', '-', '-', '-', 'revoked by bob'],
  ]);
});
