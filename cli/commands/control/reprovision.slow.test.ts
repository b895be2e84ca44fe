import { expect, test } from 'vitest';
import { ListNodeRecordsResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  GetStatusResponse,
  ReprovisionHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { answering, startFakeServices } from '../../../test/support/fakes/fake-provisioner.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';

test.each([
  { finding: 'FROZEN', answer: 'n', code: 1, isSent: false, isWarned: true },
  { finding: 'FROZEN', answer: 'y', code: 0, isSent: true, isWarned: true },
  { finding: 'FROZEN', answer: undefined, code: 2, isSent: false, isWarned: true },
  { finding: 'FROZEN', answer: 'n', flags: ['--yes'], code: 0, isSent: true, isWarned: true },
  { finding: 'OUTDATED', answer: 'n', code: 0, isSent: true, isWarned: false },
])(
  'reprovisioning a node that is $finding, with the answer $answer',
  async ({ finding, answer, flags = [], ...expected }) => {
    let isSent = false;
    const reprovision = answering(() => {
      isSent = true;
      return ReprovisionHostResponse.create();
    });
    const records = [{ identity: 'db-1', findings: [{ code: finding }] }];
    const { address } = await startFakeServices({
      provisioner: {
        reprovisionHost: reprovision.handler,
        getStatus: answering(() => GetStatusResponse.create()).handler,
      },
      fleet: { listNodeRecords: answering(() => ListNodeRecordsResponse.create({ records })).handler },
    });
    const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address };
    const { code, err } = await slipway(['reprovision', 'db-1', ...flags], {
      env,
      ...(answer && { answer }),
    });
    expect({ code, isSent, isWarned: err.includes('db-1 is frozen') }).toEqual(expected);
  },
);

test.each([
  { argv: ['reprovision', 'db-1'], answer: 'n', code: 0, isExplained: true },
  { argv: ['reprovision', 'db-1'], answer: undefined, code: 0, isExplained: false },
  { argv: ['reprovision', 'db-1', '--yes'], answer: 'n', code: 0, isExplained: false },
  { argv: ['reprovision', '--all'], answer: 'n', code: 1, isExplained: true },
  { argv: ['reprovision', '--all', '--dry-run'], answer: undefined, code: 0, isExplained: true },
  { argv: ['restart', '--all'], answer: 'n', code: 1, isExplained: false },
])(
  '$argv with the answer $answer explains provisioning mode: $isExplained',
  async ({ argv, answer, ...expected }) => {
    const records = [{ identity: 'db-1' }];
    const { address } = await startFakeServices({
      provisioner: {
        reprovisionHost: answering(() => ReprovisionHostResponse.create()).handler,
        getStatus: answering(() => GetStatusResponse.create({ ready: true })).handler,
      },
      fleet: { listNodeRecords: answering(() => ListNodeRecordsResponse.create({ records })).handler },
    });
    const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address };
    const { code, err } = await slipway(argv, { env, ...(answer && { answer }) });
    expect({ code, isExplained: /until a run succeeds.*slipway update/s.test(err) }).toEqual(expected);
  },
);
