// Implements the public client on top of the transport.

import { maxTimerMs, systemClock } from '../shared/async/clock.ts';
import { suggestion } from '../shared/config/nearest.ts';
import type { ListNodeRecordsResponse } from '../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
import type { ListIdentitiesResponse } from '../shared/gen/readable/slipway/provisioner/v1/identity.ts';
import type { ListProfileInputsResponse } from '../shared/gen/readable/slipway/provisioner/v1/inspection.ts';
import type { PlanNodesResponse } from '../shared/gen/readable/slipway/provisioner/v1/plan.ts';
import type { ListHostsResponse } from '../shared/gen/readable/slipway/provisioner/v1/provisioner.ts';
import type { ListSecretsResponse } from '../shared/gen/readable/slipway/provisioner/v1/secrets.ts';
import type { ListTokensResponse } from '../shared/gen/readable/slipway/provisioner/v1/tokens.ts';
import { RefusalServiceService } from '../shared/gen/slipway/discovery/v1/refusals.ts';
import {
  ApproveAuthoritiesRequest,
  AuthorityServiceService as authorities,
} from '../shared/gen/slipway/provisioner/v1/authorities.ts';
import { ProvisioningEventServiceService as eventLog } from '../shared/gen/slipway/provisioner/v1/events.ts';
import { NodeHealth } from '../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  FleetServiceService as fleet,
  NodeFilter,
  NodeOrder,
  NodeState,
} from '../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState } from '../shared/gen/slipway/provisioner/v1/host.ts';
import { IdentityServiceService as identities } from '../shared/gen/slipway/provisioner/v1/identity.ts';
import { InspectionServiceService as inspection } from '../shared/gen/slipway/provisioner/v1/inspection.ts';
import { OperatorServiceService as operators } from '../shared/gen/slipway/provisioner/v1/operators.ts';
import { PlanServiceService as plans } from '../shared/gen/slipway/provisioner/v1/plan.ts';
import { ProvisionerServiceService as provisioner } from '../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RevisionServiceService } from '../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  RolloutOperation,
  RolloutServiceService as rollouts,
  StartRolloutRequest,
} from '../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { SecretServiceService as secrets } from '../shared/gen/slipway/provisioner/v1/secrets.ts';
import { TokenServiceService as tokens } from '../shared/gen/slipway/provisioner/v1/tokens.ts';
import { WebhookServiceService as webhooks } from '../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { describeCallFailure } from '../shared/grpc/client/describe-failure.ts';
import { RpcError, statusName } from '../shared/grpc/errors.ts';
import { toDuration } from '../shared/grpc/time.ts';
import type { Client, ConnectOptions } from './api.ts';
import { type AssessmentWait, whenAssessed } from './assessment.ts';
import { certificateAdvice, isServiceUnverified } from './certificate-failure.ts';
import { Changes } from './changes.ts';
import { readableItem, subscribe, wireEventFilter } from './events.ts';
import { pageSize, pagesOf } from './pages.ts';
import { readableResponse, wireFilter } from './readable.ts';
import { resolveSettings } from './settings.ts';
import { SettingsError } from './settings-error.ts';
import { SlipwayError, type StatusCode } from './slipway-error.ts';
import { takeSnapshot } from './snapshot.ts';
import { startRollout } from './start-rollout.ts';
import { tokenRequest } from './token-request.ts';
import { type Method, Transport } from './transport.ts';
import { inOrder, type Start, watchEvents } from './watch.ts';

const defaultTimeoutMs = { quick: 10_000, slow: 90_000, change: 300_000 };

const undoOptions = [
  'filter',
  'from',
  'skipped',
  'batchSize',
  'batchPercent',
  'maxFailures',
  'wait',
  'force',
  'allowRemoval',
  'allowBreaking',
  'allowDeferred',
  'base',
  'title',
  'author',
] as const;
const applyOptions = [...undoOptions, 'undoOnFailure', 'commit', 'profilesFile', 'reviewed'] as const;

const optionNames = {
  connect: [
    'context',
    'provisioner',
    'tlsCert',
    'tlsKey',
    'tlsCa',
    'insecure',
    'timeoutMs',
    'env',
    'onWarning',
  ],
  events: ['filter', 'position', 'start', 'signal', 'onDisconnect', 'onReconnect'],
  listEvents: ['filter', 'newestFirst'],
  nodes: ['order', 'descending'],
  allowRebind: ['forMs'],
  setSecret: ['node'],
  deleteSecret: ['node', 'all', 'force'],
  issueToken: ['uses', 'validityMs', 'identities', 'requireApproval', 'ephemeralMs', 'joinRule'],
  startRollout: [
    'batchSize',
    'maxFailures',
    'wait',
    'force',
    'revision',
    'fingerprints',
    'followFacts',
    'allowRemoval',
    'named',
  ],
  plan: ['allowRemoval', 'force'],
  apply: applyOptions,
  undo: undoOptions,
  reviewApply: [...applyOptions, 'full'],
  reviewUndo: [...undoOptions, 'full'],
  waitForChange: ['signal'],
} as const;

/**
 * Returns a client, which connects at its first call. An idle client does not keep the process alive.
 *
 * @throws SettingsError if the settings are invalid or incomplete
 */
export function connect(options: ConnectOptions = {}): Client {
  checkOptions('connect', options);
  const { timeoutMs: quick = defaultTimeoutMs.quick, timeoutMs: slow = defaultTimeoutMs.slow } = options;
  if (!(Number.isFinite(quick) && quick > 0 && quick <= maxTimerMs))
    throw new SettingsError(`timeoutMs must be a number from 1 to ${maxTimerMs}`);
  const warn = options.onWarning ?? ((message) => process.emitWarning(message, 'SlipwayWarning'));
  const messages = { nameOf: (option: string) => option, warn };
  const settings = resolveSettings('provisioner', {
    given: { ...options, provisioner: options.provisioner?.toString() },
    env: options.env ?? process.env,
    ...messages,
  });

  const closed = new AbortController();
  let opening: Promise<Transport> | undefined;
  const transport = async () => {
    if (closed.signal.aborted) throw new SlipwayError('CANCELLED', 'the client is closed');
    opening ??= Transport.open(settings, messages).catch((error: unknown) => {
      // The next call tries again, because the files may have been repaired.
      opening = undefined;
      throw error;
    });
    return opening;
  };
  const rethrow = (error: unknown): never => {
    throw error instanceof RpcError ? toSlipwayError(error, settings.addresses.join(', ')) : error;
  };
  const wireCall = async <Req, Res>(method: Method<Req, Res>, request: Req, timeoutMs = quick) =>
    (await transport()).call(method, request, timeoutMs).catch(rethrow);
  const call = async <Readable, Req>(method: Method<Req, object>, request: NoInfer<Req>, timeoutMs = quick) =>
    readableResponse<Readable>(method.path, await wireCall(method, request, timeoutMs));
  const nodeFilter = (filter: object = {}) =>
    wireFilter(filter, NodeFilter.create(), { states: NodeState, health: NodeHealth });
  const assessment: AssessmentWait = {
    poll: () => wireCall(fleet.getFleetHealth, { filter: undefined }),
    toError: (message) => new SlipwayError('UNAVAILABLE', message, { reason: 'ASSESSMENT_STALLED' }),
    clock: systemClock,
  };
  const longTimeoutMs = options.timeoutMs ?? defaultTimeoutMs.change;
  const assessed = () => whenAssessed(assessment.poll, assessment);
  const changes = new Changes({
    call: wireCall,
    nodeFilter,
    assessed,
    warn,
    shortTimeoutMs: quick,
    longTimeoutMs,
    closed: closed.signal,
  });

  return {
    async *events(given = {}) {
      checkOptions('events', given);
      const filter = wireEventFilter(given.filter);
      const signal = AbortSignal.any([closed.signal, ...(given.signal ? [given.signal] : [])]);
      const warnOfRetry = ({ message }: SlipwayError) => warn(`${message}; trying again`);
      const { onReconnect, onDisconnect: report = warnOfRetry } = given;
      const onDisconnect = (error: RpcError, address: string) => report(toSlipwayError(error, address));
      const opened = await transport();
      const watch = (start: Start) =>
        watchEvents(opened, {
          start,
          filter,
          timeoutMs: quick,
          failFast: false,
          signal,
          onDisconnect,
          onUnverified: (error, address) => warnOfRetry(toSlipwayError(error, address)),
          onReconnect,
        });
      try {
        yield* subscribe(watch, given, signal);
      } catch (error) {
        rethrow(error);
      }
    },
    async *listEvents(given = {}) {
      checkOptions('listEvents', given);
      const request = {
        pageSize,
        filter: wireEventFilter(given.filter),
        newestFirst: given.newestFirst ?? false,
      };
      for await (const page of pagesOf((pageToken) =>
        wireCall(eventLog.listEvents, { ...request, pageToken }),
      )) {
        const items = inOrder(page).map((item) => readableItem(page.logId, item));
        yield* request.newestFirst ? items.reverse() : items;
      }
    },
    async *nodes(filter, given = {}) {
      checkOptions('nodes', given);
      const { order = 'UNSPECIFIED', descending = false } = given;
      const orders = Object.keys(NodeOrder).filter((name) => name !== 'UNRECOGNIZED');
      if (!orders.includes(order)) throw new SettingsError(`order must be one of ${orders.join(', ')}`);
      if (typeof descending !== 'boolean') throw new SettingsError('descending must be true or false');
      const request = { pageSize, filter: nodeFilter(filter), order: NodeOrder[order], descending };
      const pages = pagesOf<ListNodeRecordsResponse>((pageToken) =>
        whenAssessed(() => call(fleet.listNodeRecords, { ...request, pageToken }), assessment),
      );
      for await (const { records } of pages) yield* records;
    },
    snapshot: () =>
      takeSnapshot((pageToken) =>
        call(fleet.listNodeRecords, { filter: undefined, pageSize, pageToken, snapshot: true }, slow),
      ),
    async *plan(filter, options = {}) {
      checkOptions('plan', options);
      const request = { ...options, pageSize, filter: nodeFilter(filter) };
      const pages = pagesOf<PlanNodesResponse>((pageToken) =>
        whenAssessed(() => call(plans.planNodes, { ...request, pageToken }, slow), assessment),
      );
      for await (const { nodes, revision } of pages) yield* nodes.map((node) => ({ ...node, revision }));
    },
    async *profileInputs(filter) {
      const request = { pageSize, filter: nodeFilter(filter) };
      const pages = pagesOf<ListProfileInputsResponse>((pageToken) =>
        whenAssessed(() => call(inspection.listProfileInputs, { ...request, pageToken }), assessment),
      );
      for await (const { nodes } of pages) yield* nodes;
    },
    async *hosts(filter = {}) {
      const request = {
        pageSize,
        ...wireFilter(filter, { states: [], identityPrefix: '' }, { states: HostState }),
      };
      const pages = pagesOf<ListHostsResponse>((pageToken) =>
        call(provisioner.listHosts, { ...request, pageToken }),
      );
      for await (const { hosts } of pages) yield* hosts;
    },
    async *identities(filter = {}) {
      const request = { pageSize, ...wireFilter(filter, { match: '', token: '' }, {}) };
      const pages = pagesOf<ListIdentitiesResponse>((pageToken) =>
        call(identities.listIdentities, { ...request, pageToken }),
      );
      for await (const { bindings } of pages) yield* bindings;
    },
    problems: () => call(inspection.listNodeProblems, { limit: pageSize }),
    delivery: (identity) => call(inspection.getDelivery, { identity }),
    authorities: () => call(authorities.getAuthorities, { omitNode: false, compareMembers: false }),
    serviceAuthorities: () => call(authorities.listServiceAuthorities, {}),
    approveAuthorities: (request) =>
      call(authorities.approveAuthorities, ApproveAuthoritiesRequest.create(request)),
    pending: () => call(identities.listPendingMachines, {}),
    approve: (identity, nodeKey = '') =>
      call(identities.approveIdentity, { identity, nodeKey, unverified: false }),
    retire: (identity) => call(identities.retireIdentity, { identity }),
    forget: (identity) => call(identities.forgetIdentity, { identity }, slow),
    async allowRebind(identity, given = {}) {
      checkOptions('allowRebind', given);
      const { forMs } = given;
      if (forMs !== undefined && !(Number.isFinite(forMs) && forMs >= 0))
        throw new SettingsError('forMs must be a number of 0 or more');
      return await call(identities.allowRebind, {
        identity,
        duration: forMs === undefined ? undefined : toDuration(forMs),
      });
    },
    openEnrolment: ({ keepRevision } = {}) => call(identities.openEnrolment, { keepRevision }),
    revisions: () => call(RevisionServiceService.listRevisions, {}),
    revokeOperator: (keyHashes, name = '') =>
      call(operators.revokeOperator, { keyHashes: [keyHashes].flat(), name }),
    operators: () => call(operators.listOperators, {}),
    recordOperators: (certificates) =>
      call(operators.recordOperators, { certificates: certificates.map((der) => Buffer.from(der)) }),
    revokedOperators: () => call(operators.listRevokedOperators, {}),
    async setSecret(name, value, given = {}) {
      checkOptions('setSecret', given);
      return await call(secrets.setSecret, { name, node: given.node, value: Buffer.from(value) }, slow);
    },
    async *secrets(name = '') {
      const pages = pagesOf<ListSecretsResponse>((pageToken) =>
        call(secrets.listSecrets, { name, pageSize, pageToken }),
      );
      for await (const page of pages) yield* page.secrets;
    },
    async deleteSecret(name, given = {}) {
      checkOptions('deleteSecret', given);
      const { node, all = false, force = false } = given;
      return await call(secrets.deleteSecret, { name, node, all, force }, slow);
    },
    nodeSettings: () => call(tokens.getNodeSettings, {}),
    recordToken: (token) => call(tokens.recordToken, { token }),
    joinRule: (name) => call(tokens.getJoinRule, { name }),
    async issueToken(given = {}) {
      checkOptions('issueToken', given);
      return await call(tokens.issueToken, tokenRequest(given));
    },
    async *tokens(fingerprintPrefix = '') {
      const pages = pagesOf<ListTokensResponse>((pageToken) =>
        call(tokens.listTokens, { fingerprintPrefix, pageSize, pageToken }),
      );
      for await (const page of pages) yield* page.tokens;
    },
    revokeTokens: (fingerprints) => call(tokens.revokeTokens, { fingerprints: [fingerprints].flat() }, slow),
    status: () => call(provisioner.getStatus, {}),
    async totals(given) {
      const filter = nodeFilter(given);
      return await whenAssessed(() => call(fleet.getFleetTotals, { filter }), assessment);
    },
    health: async (given) => await call(fleet.getFleetHealth, { filter: nodeFilter(given) }),
    host: (identity) => call(provisioner.getHost, { identity }),
    refusals: (identity = '') => call(RefusalServiceService.listRefusals, { identity, limit: pageSize }),
    pause: (message = '') => call(provisioner.pause, { message }),
    resume: (message = '') => call(provisioner.resume, { message }),
    provision: (identity, { address = '', force = false } = {}) =>
      call(provisioner.provisionHost, { identity, address, force }, slow),
    reprovision: (identity, { address = '', force } = {}) =>
      call(provisioner.reprovisionHost, { identity, address, force }, slow),
    restart: (identity, { address = '' } = {}) => call(fleet.restartNode, { identity, address }, slow),
    shutdown: (identity, { address = '' } = {}) => call(fleet.shutdownNode, { identity, address }, slow),
    update: (identity, { force = false } = {}) =>
      call(fleet.updateNode, { identity, force, revision: '', wait: undefined }, slow),
    cancelUpdate: (identity, runId) => call(fleet.cancelUpdate, { identity, runId }, slow),
    hookOutput: (identity) => call(fleet.getHookOutput, { identity }, slow),
    async startRollout(operation, given, { wait, ...options } = {}) {
      checkOptions('startRollout', options);
      if (!Array.isArray(given)) throw new SettingsError('startRollout takes a list of identities');
      const request = { ...options, operation: RolloutOperation[operation], identities: given };
      const duration = wait === undefined ? undefined : toDuration(wait);
      const rollout = await startRollout(
        {
          startRollout: (whole) => call(rollouts.startRollout, whole, slow),
          uploadRollout: (part) => call(rollouts.uploadRollout, part, slow),
        },
        { ...StartRolloutRequest.create(request as object), wait: duration },
      );
      return { rollout };
    },
    rollouts: () => call(rollouts.listRollouts, {}),
    rollout: (id, offset = 0) => call(rollouts.getRollout, { id, offset }),
    untouchedNodes: (id, offset = 0) => call(rollouts.listUntouchedNodes, { id, offset }),
    stopRollout: (id) => call(rollouts.stopRollout, { id }),
    resumeRollout: (id) => call(rollouts.resumeRollout, { id }),
    changes: () => changes.list(),
    change: (id) => changes.get(id),
    stopChange: (id) => changes.stop(id),
    async waitForChange(id, given = {}) {
      checkOptions('waitForChange', given);
      return await changes.wait(id, given.signal);
    },
    async *reviewApply(files, given = {}) {
      checkOptions('reviewApply', given);
      yield* changes.review({ files }, given);
    },
    async apply(files, given = {}) {
      checkOptions('apply', given);
      return await changes.apply({ files }, given);
    },
    async *reviewUndo(undo, given = {}) {
      checkOptions('reviewUndo', given);
      yield* changes.review({ undo }, given);
    },
    async undo(undo, given = {}) {
      checkOptions('undo', given);
      return await changes.apply({ undo }, given);
    },
    forgetMember: (name) => call(provisioner.forgetMember, { name }),
    release: (identity) => call(provisioner.releaseHost, { identity }, slow),
    testHelper(given) {
      const input =
        'identity' in given
          ? ({ $case: 'identity', value: given.identity } as const)
          : ({ $case: 'inputJson', value: given.inputJson } as const);
      return call(provisioner.testHelper, { input }, slow);
    },
    webhooks: () => call(webhooks.listWebhooks, {}),
    testWebhook: (name) => call(webhooks.testWebhook, { name }, slow),
    skipWebhookEvent: (name) => call(webhooks.skipWebhookEvent, { name }, slow),
    close() {
      closed.abort();
      opening?.then(
        (opened) => opened.close(),
        () => {},
      );
    },
  };
}

/** A misspelled option in JavaScript would otherwise select the default site or lose the position. */
function checkOptions(method: keyof typeof optionNames, options: object): void {
  if (typeof options !== 'object' || options === null)
    throw new SettingsError(`${method} takes an object of options`);
  const known: readonly string[] = optionNames[method];
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new SettingsError(
      `${method} has no option ${unknown} (it has ${known.join(', ')})${suggestion(unknown, known)}`,
    );
}

function toSlipwayError(error: RpcError, address: string): SlipwayError {
  const { reason, retryAfterMs } = error;
  const code = statusName(error.code) as StatusCode;
  const isUnreachable = (code === 'UNAVAILABLE' || code === 'DEADLINE_EXCEEDED') && reason === '';
  const verb = isServiceUnverified(error) ? 'verify' : 'reach';
  const prefix = isUnreachable ? `cannot ${verb} the provisioner at ${address}: ` : '';
  const advice = certificateAdvice(error, 'tlsCa');
  return new SlipwayError(code, prefix + describeCallFailure(error.message) + advice, {
    reason,
    retryAfterMs,
    cause: error,
  });
}
