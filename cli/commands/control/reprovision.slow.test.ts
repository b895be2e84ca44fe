import { expect, test } from 'vitest';
import { ListNodeRecordsResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import {
  GetStatusResponse,
  ReprovisionHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { answering, startFakeServices } from '../../../test/support/fakes/fake-provisioner.js';
import { slipway } from '../../../test/support/fakes/fake-terminal.js';

test.each([
  { finding: 'FROZEN', answer: 'n', code: 1, isSent: false, isWarned: true },
  { finding: 'FROZEN', answer: 'y', code: 0, isSent: true, isWarned: true },
  { finding: 'FROZEN', answer: undefined, code: 0, isSent: true, isWarned: true },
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
