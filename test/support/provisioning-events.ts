// Sample provisioning events of every type.

import type { ProvisioningEvent } from '../../services/provisioner/model/event.ts';
import { newRunId, type RunId } from '../../shared/model/identity.ts';
import { boot, identity } from './node-events.ts';

type Type = ProvisioningEvent['type'];
type OfType<T extends Type> = Extract<ProvisioningEvent, { readonly type: T }>;

/** Returns a sample event of the type, with the given overrides. */
export function event<T extends Type>(type: T, over: Partial<Omit<OfType<T>, 'type'>> = {}): OfType<T> {
  const sample: OfType<Type> = sampleEvents()[type];
  return { ...sample, ...over } as OfType<T>;
}

/** One event of each type, all about one node and one run. */
export function sampleEvents(
  name = 'a.example.net',
  runId: RunId = newRunId(),
): { readonly [T in Type]: OfType<T> } {
  const host = { identity: identity(name) };
  const run = { ...host, runId };
  const digest = 'ab'.repeat(32);
  const location = { address: '192.0.2.1:7430', bootId: boot(1) };
  return {
    HOST_QUEUED: { type: 'HOST_QUEUED', ...host, ...location, cause: 'ADMITTED' },
    HOST_DROPPED: { type: 'HOST_DROPPED', count: 12, examples: [host.identity] },
    HOST_RELEASED: { type: 'HOST_RELEASED', ...host, cause: 'HOLD_OVER', message: 'its hold is over' },
    RUN_STARTED: { type: 'RUN_STARTED', ...run, ...location, fence: 1_700_000_000_000n, failuresInRow: 0 },
    STEP_COMPLETED: { type: 'STEP_COMPLETED', ...run, step: 'IDENTIFY', tries: 1, durationMs: 3.21 },
    STEP_FAILED: {
      type: 'STEP_FAILED',
      ...run,
      step: 'CONFIGURE',
      attempt: 1,
      code: 'UNAVAILABLE',
      reason: '',
      message: 'connection dropped',
      willRetry: true,
      durationMs: 2,
    },
    RUN_FINISHED: {
      type: 'RUN_FINISHED',
      profile: 'web',
      revision: 'abc123',
      ...run,
      outcome: 'PROVISIONED',
      reason: '',
      message: '',
      durationMs: 12.6,
      nextState: 'HELD',
      nextStateMs: 60_000,
      lastStep: 'RESTART',
      unsettled: false,
      configurationDigest: digest,
      failuresInRow: 0,
    },
    NODE_CONFIRMED: {
      type: 'NODE_CONFIRMED',
      ...run,
      configurationDigest: digest,
      onItsOwnWord: false,
      afterMs: 1_500,
    },
    NODE_RECONFIRMED: {
      type: 'NODE_RECONFIRMED',
      ...run,
      ...location,
      bootId: boot(5),
      configurationDigest: 'ab'.repeat(32),
    },
    ADDRESS_CHANGED: {
      type: 'ADDRESS_CHANGED',
      ...host,
      address: '192.0.2.2:7430',
      previousAddress: location.address,
    },
    NODE_CHANGED: { type: 'NODE_CHANGED', ...host },
    CONFIRMATION_MISSED: { type: 'CONFIRMATION_MISSED', ...run, timeoutMs: 120_000 },
    ACTIVATION_FAILED: {
      type: 'ACTIVATION_FAILED',
      ...run,
      message: 'hooks.activate exited with code 1\nnginx: [emerg] unknown directive',
      failuresInRow: 1,
      backoffMs: 60_000,
    },
    PROVISION_LOOP: { type: 'PROVISION_LOOP', ...host, times: 3, withinMs: 3_600_000, backoffMs: 120_000 },
    NODE_CONFLICT: {
      type: 'NODE_CONFLICT',
      ...host,
      ...location,
      newcomerAddress: '192.0.2.7:1',
      newcomerBootId: boot(2),
    },
    OPERATOR_COMMAND: {
      type: 'OPERATOR_COMMAND',
      ...run,
      ...location,
      action: 'RESTART',
      by: 'ops.example.net',
    },
    WEBHOOK_SKIPPED: { type: 'WEBHOOK_SKIPPED', by: 'ops.example.net', webhook: 'cmdb', eventId: 'e1' },
    BINDING_CHANGED: {
      type: 'BINDING_CHANGED',
      ...host,
      change: 'APPROVED',
      nodeKey: `SHA256:${'A'.repeat(43)}`,
      previousNodeKey: `SHA256:${'B'.repeat(43)}`,
      enrolmentToken: 'c'.repeat(64),
      by: 'operator',
    },
    ROLLOUT_COMMAND: {
      type: 'ROLLOUT_COMMAND',
      action: 'START',
      by: 'operator',
      rollout: 'r1',
      operation: 'UPDATE',
      nodes: 3,
    },
    HOOK_OUTPUT_REQUEST: { type: 'HOOK_OUTPUT_REQUEST', ...host, by: 'admin' },
    STORE_EXPORTED: { type: 'STORE_EXPORTED', by: 'operator' },
    ENROLMENT_OPENED: { type: 'ENROLMENT_OPENED', by: 'operator' },
    OPERATOR_ADDED: {
      type: 'OPERATOR_ADDED',
      by: 'operator',
      holder: 'ops-2',
      role: 'admin',
      keyHash: 'ab'.repeat(32),
      expiresAt: Date.UTC(2031, 0, 1),
    },
    OPERATOR_REVOKED: { type: 'OPERATOR_REVOKED', by: 'operator', holder: 'ops-2', keyHash: 'ab'.repeat(32) },
    PROFILES_PUBLISHED: {
      type: 'PROFILES_PUBLISHED',
      by: 'admin',
      revision: '0123456789abcdef',
      previousRevision: 'fedcba9876543210',
      commit: 'ab'.repeat(20),
      change: '0a1b2c3d-0000-4000-8000-000000000001',
    },
    CHANGE_UNDONE: {
      type: 'CHANGE_UNDONE',
      by: 'admin',
      change: '0a1b2c3d-0000-4000-8000-000000000001',
      undo: '4e5f6a7b-0000-4000-8000-000000000002',
      revision: 'fedcba9876543210',
      automatic: true,
    },
    SECRET_SET: { type: 'SECRET_SET', by: 'admin', name: 'db_password', forNode: identity('db-1') },
    SECRET_DELETED: { type: 'SECRET_DELETED', by: 'admin', name: 'db_password', forNode: identity('db-2') },
    TOKEN_ISSUED: { type: 'TOKEN_ISSUED', by: 'admin', fingerprint: 'cd'.repeat(32) },
    TOKEN_REVOKED: { type: 'TOKEN_REVOKED', by: 'admin', fingerprint: 'cd'.repeat(32) },
    UPDATE_STARTED: {
      type: 'UPDATE_STARTED',
      fingerprint: 'helper...',
      allowRemoval: true,
      rollout: '01900000-0000-7000-8000-000000000001',
      ...run,
      renewal: true,
      by: 'operator',
      force: true,
      revision: 'abc123',
      deadline: 1_800_000_000_000,
      credentials: ['TLS_CERTIFICATE'],
      cause: 'DUE',
    },
    UPDATE_FINISHED: {
      type: 'UPDATE_FINISHED',
      ...run,
      renewal: true,
      state: 'FAILED',
      reason: 'HELPER_EXIT',
      message: 'exit code 3',
      profile: 'web',
      revision: 'abc123',
    },
    UPDATE_CONFIRMED: {
      type: 'UPDATE_CONFIRMED',
      ...run,
      renewal: true,
      credentialExpiresAt: 1_800_000_000_000,
      profile: 'web',
      revision: 'abc123',
    },
    UPDATE_FAILED: {
      type: 'UPDATE_FAILED',
      ...run,
      renewal: true,
      reason: 'ACTIVATION_FAILED',
      message: 'hooks.check exited with code 1',
    },
    PAUSED: { type: 'PAUSED', by: 'ops.example.net', message: 'maintenance' },
    RESUMED: { type: 'RESUMED', by: 'ops.example.net', message: '' },
    PROBLEM_STARTED: { type: 'PROBLEM_STARTED', ...sampleProblem, members: ['a'] },
    PROBLEM_ENDED: { type: 'PROBLEM_ENDED', ...sampleProblem, members: ['a'] },
    BREAKER_OPENED: { type: 'BREAKER_OPENED', failures: 20, reason: 'HELPER_EXIT', message: 'exit code 3' },
    BREAKER_CLOSED: { type: 'BREAKER_CLOSED', afterMs: 90_000 },
  };
}

export const sampleProblem = {
  kind: 'STORE_UNWRITABLE',
  subject: 'data_dir',
  severity: 'CRITICAL',
  message: 'no space',
  advice: 'Free some.',
} as const;
