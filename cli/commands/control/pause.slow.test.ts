import { expect, test } from 'vitest';
import {
  type ListNodeRecordsRequest,
  ListNodeRecordsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { type PauseRequest, PauseResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { answering, startFakeServices } from '../../../test/support/fakes/fake-provisioner.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';

type Lookup = (request: ListNodeRecordsRequest) => Promise<ListNodeRecordsResponse>;

const findNode: Lookup = async ({ filter }) => {
  const matches = ['db-1.example.net', 'db-1.*'].includes(filter?.match ?? '');
  return ListNodeRecordsResponse.create({ records: matches ? [{ identity: 'db-1.example.net' }] : [] });
};

async function pause(text: string, lookup: Lookup, onOut = () => {}) {
  const paused = answering(({ message }: PauseRequest) =>
    PauseResponse.create({ pause: { paused: true, byOperator: true, message } }),
  );
  const { address } = await startFakeServices({
    provisioner: { pause: paused.handler },
    fleet: { listNodeRecords: answering(lookup).handler },
  });
  const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address };
  return slipway(['pause', text], { env, onOut });
}

test.each(['db-1.example.net', 'DB-1'])('pauses, and warns that %s is the name of a node', async (name) => {
  expect(await pause(name, findNode)).toEqual({
    code: 0,
    out: expect.stringContaining('paused: yes'),
    err: expect.stringMatching(/a pause stops the whole site.*\n.*"defer"/),
  });
});

test.each(['maintenance', 'db-1.*', 'db-1 has a bad disk'])(
  'does not warn of the message %j',
  async (text) => {
    expect(await pause(text, findNode)).toMatchObject({ code: 0, err: '' });
  },
);

test('reports the pause before a lookup that never ends', async () => {
  const steps: string[] = [];
  const hang: Lookup = () => new Promise(() => steps.push('lookup'));
  expect(await pause('db-1', hang, () => steps.push('paused'))).toMatchObject({ code: 0, err: '' });
  expect(steps[0]).toBe('paused');
});
