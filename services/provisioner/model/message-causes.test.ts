import { expect, it } from 'vitest';
import { noRevisionMessage } from '../../../shared/grpc/obstacle.ts';
import { cutOffPrefix, upgradeFailedPrefix } from '../../../shared/model/activation-failure.ts';
import { fallbackMessage } from '../../../shared/model/agent-upgrade.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { quietSite } from '../../../test/support/diagnosis.ts';
import { run } from '../../../test/support/harnesses/waits-harness.ts';
import { nodeRecord } from '../../../test/support/node-records.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { diagnose } from '../monitoring/diagnosis/diagnose.ts';
import { configuredElsewhere } from '../state/records/record-change.ts';
import { createRecordJournal, openRecordJournal } from '../state/store/local/record-journal.ts';
import { parseRow } from '../state/store/postgres/record-format.ts';
import { downloadDeferral } from './agent-upgrade.ts';
import { issuerUnavailable } from './join.ts';
import { activationCauseOf } from './message-causes.ts';
import type { NodeRecord } from './node-record.ts';
import { allPartitions } from './partition.ts';

/** Reads a record from both stores. */
async function stored(over: Partial<NodeRecord>): Promise<NodeRecord> {
  const record = nodeRecord('n1', over);
  const directory = temporaryDirectory();
  await createRecordJournal(directory, { records: [record], positions: new Map() });
  const journal = await openRecordJournal(directory, silentLogger());
  const { records } = await journal.load(allPartitions);
  await journal.close();
  const fromDatabase = parseRow({ record: JSON.stringify(record), activity: null });
  expect(records).toEqual([fromDatabase]);
  return fromDatabase;
}

// These use the current writers, whose sentences are those of the stored records.
it.each([
  ['rollback failed: the rollback hook exited with code 1', 'ROLLBACK_FAILED'],
  ['rollback incomplete: /etc/a\ncannot upgrade the agent', 'ROLLBACK_FAILED'],
  [`${cutOffPrefix}, and rolled back`, 'CUT_OFF'],
  [`${upgradeFailedPrefix} to 1.1.0: 404`, 'AGENT_UPGRADE_FAILED'],
  [fallbackMessage('1.1.0', 'failed 5 starts in a row', '0.4.0'), 'AGENT_FELL_BACK'],
  ['the activate hook exited with code 1\nrollback failed: said the hook', undefined],
])('reads %j as %s', (message, cause) => {
  expect(activationCauseOf(message)).toBe(cause);
  expect(activationCauseOf(message, 'FROM_A_LATER_RELEASE')).toBe(cause);
  expect(activationCauseOf(message, 'CUT_OFF')).toBe('CUT_OFF');
});

it.each([
  [downloadDeferral({ receivedBytes: 1, totalBytes: 2 }), 'UPDATE_RELEASE', 'AGENT_DOWNLOADING'],
  [issuerUnavailable('503').message, 'ENROL', 'ISSUER_UNAVAILABLE'],
  [noRevisionMessage('none is published'), 'HELPER', 'NO_REVISION'],
  ['Vault is sealed', 'ISSUE_CERTIFICATES', 'SIGNER_UNAVAILABLE'],
  ['the rack is not wired', 'HELPER', undefined],
  [issuerUnavailable('said the helper').message, 'HELPER', undefined],
] as const)('gives the stored deferral %j its cause, unless it has one', async (message, lastStep, cause) => {
  const old = run({ outcome: 'DEFERRED', reason: '', message, lastStep });
  expect((await stored({ run: old })).run?.cause).toBe(cause);
  expect((await stored({ run: { ...old, cause: 'HELPER_DEFERRED' } })).run?.cause).toBe('HELPER_DEFERRED');
});

it.each([
  [cutOffPrefix, 'firewall rule'],
  [upgradeFailedPrefix, 'agent_release'],
  ['the activate hook exited with code 1', 'hooks'],
])('keeps the finding of an update that was stored with %j', async (message, advice) => {
  const request = { by: '', force: false, revision: '', deadline: 0, runId: newRunId(), since: 0 };
  const update = { ...request, state: 'FAILED', reason: 'ACTIVATION_FAILED', message } as const;
  expect(diagnose(await stored({ state: 'CONFIRMED', update }), quietSite, 1).findings).toMatchObject([
    { code: 'UPDATE_FAILED', reason: 'ACTIVATION_FAILED', advice: expect.stringContaining(advice) },
  ]);
});

it('recovers who retired a name', async () => {
  const message = 'an operator retired the name (ops (night))';
  expect((await stored({ retiredAt: 1, message })).retiredBy).toBe('ops (night)');
});

it('recognises a configuration from elsewhere, until an older member replaces that failure', async () => {
  expect((await stored({ ...configuredElsewhere, cause: undefined })).cause).toBe('CONFIGURED_ELSEWHERE');
  expect((await stored({ ...configuredElsewhere, message: 'a run failed' })).cause).toBeUndefined();
});
