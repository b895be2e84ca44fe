// Declares the client's public interface. The declarations need no gRPC or Node.js types.

import type { ListRefusalsResponse } from '../shared/gen/readable/slipway/discovery/v1/refusals.ts';
import type * as authorities from '../shared/gen/readable/slipway/provisioner/v1/authorities.ts';
import type * as changes from '../shared/gen/readable/slipway/provisioner/v1/changes.ts';
import type * as events from '../shared/gen/readable/slipway/provisioner/v1/events.ts';
import type * as fleet from '../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
import type * as identity from '../shared/gen/readable/slipway/provisioner/v1/identity.ts';
import type * as inspection from '../shared/gen/readable/slipway/provisioner/v1/inspection.ts';
import type * as operators from '../shared/gen/readable/slipway/provisioner/v1/operators.ts';
import type * as plan from '../shared/gen/readable/slipway/provisioner/v1/plan.ts';
import type * as provisioner from '../shared/gen/readable/slipway/provisioner/v1/provisioner.ts';
import type * as revisions from '../shared/gen/readable/slipway/provisioner/v1/revisions.ts';
import type * as rollouts from '../shared/gen/readable/slipway/provisioner/v1/rollouts.ts';
import type * as secrets from '../shared/gen/readable/slipway/provisioner/v1/secrets.ts';
import type * as tokens from '../shared/gen/readable/slipway/provisioner/v1/tokens.ts';
import type * as webhooks from '../shared/gen/readable/slipway/provisioner/v1/webhooks.ts';
import type { Position, PositionStore } from './position.ts';
import type { SlipwayError } from './slipway-error.ts';

/** The limits of a new token. */
export interface TokenOptions {
  /** The rule whose JWT a machine must present with the token. `uses` then has no default limit. */
  readonly joinRule?: string;
  /** How many nodes it may enrol, up to 1,000,000. Default: 1. */
  readonly uses?: number | undefined;
  /** How long the token is valid. `Infinity` gives one that never expires. Default: one day. */
  readonly validityMs?: number | undefined;
  /** Globs for the identities that may use it. Default: all. */
  readonly identities?: readonly string[] | undefined;
  /** Makes each new node wait for approval. */
  readonly requireApproval?: boolean | undefined;
  /** Makes the site forget each of its nodes after this much silence. */
  readonly ephemeralMs?: number | undefined;
}

/** Each setting comes from the first of: its option, its variable, the context, the default. */
export interface ConnectOptions {
  /** A context saved by `slipway context add` or `slipway init`. Default: `SLIPWAY_CONTEXT`, or the current one. */
  readonly context?: string | undefined;
  /** HOST:PORT, or a list of one cluster's members. Default: `SLIPWAY_PROVISIONER`, the context's, or `127.0.0.1:7420`. */
  readonly provisioner?: string | readonly string[] | undefined;
  /** The path of the client's PEM certificate. Variable: `SLIPWAY_TLS_CERT`. */
  readonly tlsCert?: string | undefined;
  /** The path of its private key. Variable: `SLIPWAY_TLS_KEY`. */
  readonly tlsKey?: string | undefined;
  /** The path of the site's CA certificate. Variable: `SLIPWAY_TLS_CA`. */
  readonly tlsCa?: string | undefined;
  /** Connects without TLS. Variable: `SLIPWAY_TLS_MODE=insecure`. */
  readonly insecure?: boolean | undefined;
  /**
   * The deadline of a call at each address. Default: 10 s, 90 s for calls that wait for a node, a run, the helper or a
   * webhook, and 5 min for those that review or apply a change.
   */
  readonly timeoutMs?: number | undefined;
  /** Replaces `process.env`. Pass `{}` to ignore variables and contexts. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /**
   * Receives notices of outages, of certificate problems, and of lists or plans whose records may be out of date.
   * Default: `process.emitWarning`.
   */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** Makes every field optional and every list read-only. An item must match all fields that are set. */
type Filter<T> = { readonly [Key in keyof T]?: Readonly<T[Key]> | undefined };

export type EventFilter = Filter<events.EventFilter>;
export type NodeFilter = Filter<fleet.NodeFilter>;
export type NodeListOptions = Filter<Pick<fleet.ListNodeRecordsRequest, 'order' | 'descending'>>;
export type HostFilter = Filter<Pick<provisioner.ListHostsRequest, 'states' | 'identityPrefix'>>;
export type IdentityFilter = Filter<Pick<identity.ListIdentitiesRequest, 'match' | 'token'>>;

type CamelCase<Name extends string> = Name extends `${infer First}_${infer Rest}`
  ? `${Lowercase<First>}${Capitalize<CamelCase<Rest>>}`
  : Lowercase<Name>;

/** An event of one type. Its details are in the field of the same name, such as `runFinished`. */
export type EventOf<Type extends events.EventType> = events.Event & {
  type: Type;
  /** Pass it as `position` to continue after this event. */
  position: Position;
} & { [Key in CamelCase<Type> & keyof events.Event]-?: NonNullable<events.Event[Key]> };

/** Checking `type` narrows it. A type from a newer provisioner is `UNRECOGNIZED`. */
export type SlipwayEvent = { [Type in events.EventType]: EventOf<Type> }[events.EventType];

/** A range of events that cannot be delivered. Filters never hide it. */
export interface GapEvent extends events.Gap {
  type: 'GAP';
  /** Pass it as `position` to continue after this gap. */
  position: Position;
}

export interface EventsOptions {
  /** Selects the events. It never hides a gap. */
  readonly filter?: EventFilter | undefined;
  /** Where to start: `'now'` (the default), `'earliest'`, an item's `position`, or a position store. */
  readonly position?: PositionStore | Position | 'earliest' | 'now' | undefined;
  /** Where to start if the store is empty: `'earliest'` (the default) or `'now'`. */
  readonly start?: 'earliest' | 'now' | undefined;
  /** Ends the iteration without an error, after the current event. */
  readonly signal?: AbortSignal | undefined;
  /** Called once per outage, while the client keeps retrying. Default: a warning. */
  readonly onDisconnect?: ((error: SlipwayError) => void) | undefined;
  /** Called when an outage ends. */
  readonly onReconnect?: (() => void) | undefined;
}

/** The node records, and their place in the event log. */
export interface Snapshot {
  /** Pass it to `events`. The records reflect at least the events up to here. */
  readonly position: Position;
  /** It can be iterated once, and fetches its pages as they are consumed. */
  readonly nodes: AsyncGenerator<fleet.NodeRecord, void, undefined>;
}

export interface NodeCallOptions {
  /** The agent's HOST:PORT. Default: the recorded address. */
  readonly address?: string | undefined;
}

/** The fields and defaults are those of StartRolloutRequest. `wait` is in milliseconds. */
export type RolloutOptions = Filter<Omit<rollouts.StartRolloutRequest, 'operation' | 'identities'>>;

/** The content of the profiles file and of each file that it names, by the path relative to it. Text is sent as UTF-8. */
export type ProfileFiles = Readonly<Record<string, string | Uint8Array>>;

/** The fields and defaults are those of the message ChangeOptions. `wait` is in milliseconds. */
export interface ApplyOptions extends Filter<Omit<changes.ChangeOptions, 'filter' | 'undo'>> {
  /** Selects the nodes to update. Default: all. */
  readonly filter?: NodeFilter | undefined;
  /** The path of the profiles file among the files. Default: `profiles.yaml`. */
  readonly profilesFile?: string | undefined;
  /** The git commit of the files in hex, followed by `-dirty` if they differ from it. */
  readonly commit?: string | undefined;
  /** The `proposal.base` of a review. The call then fails with REVISION_CHANGED if anyone has published since. */
  readonly base?: string | undefined;
  /** One line that describes the change. The provisioner keeps 200 characters, and otherwise describes the change itself. */
  readonly title?: string | undefined;
  /** The person who wrote the change. It is not verified. */
  readonly author?: string | undefined;
  /**
   * Limits the update to the nodes that a review has shown, and to the machines that have arrived since. Pass
   * `{ identities, plannedAt }`. `identities` has `booting` and the `selected` nodes that are not `outOfScope`, from all
   * pages of the review. `plannedAt` is that of the first page.
   */
  readonly reviewed?:
    | {
        /** Up to 100,000 names. */
        readonly identities: readonly string[];
        readonly plannedAt: Date;
      }
    | undefined;
}

export type UndoOptions = Omit<ApplyOptions, 'profilesFile' | 'commit' | 'undoOnFailure' | 'reviewed'>;

/** One page of a review. Its numbers cover only this page. */
export interface ChangeReview extends changes.PlanChangeResponse {
  /** The same on every page. */
  readonly proposal: revisions.ProposeRevisionResponse;
  /** Set for an undo. It lists the withdrawn changes. */
  readonly undo?: changes.ProposeUndoResponse;
}

interface ReviewOptions {
  /** Also lists the nodes that stay unchanged. */
  readonly full?: boolean | undefined;
}

/**
 * A connection to a site's provisioner. Methods fail with SlipwayError, or with SettingsError if a TLS file or the
 * position file cannot be used. Lists fetch their pages as they are consumed.
 */
export interface Client {
  /**
   * Follows the event log, and reconnects until it is stopped. Each event is yielded once, in order, and missing
   * events are yielded as a `GAP`. It throws only errors that a retry cannot fix.
   *
   * A store receives an event's position when the loop asks for the next one. If the loop is left by `break`, an
   * exception or a crash, the next run therefore starts with the same event.
   */
  events(options?: EventsOptions): AsyncGenerator<SlipwayEvent | GapEvent, void, undefined>;
  /** Lists the stored events, by default oldest first, and then ends. */
  listEvents(options?: {
    readonly filter?: EventFilter | undefined;
    readonly newestFirst?: boolean | undefined;
  }): AsyncGenerator<SlipwayEvent | GapEvent, void, undefined>;

  /** Returns the state of the provisioner, and the site's problems. */
  status(): Promise<provisioner.GetStatusResponse>;
  /**
   * Lists the node records, with their `health` and `findings`, by default in the order of their identities. The
   * options are `order`, a NodeOrder such as `'EXPIRY'`, and `descending`.
   */
  nodes(filter?: NodeFilter, options?: NodeListOptions): AsyncGenerator<fleet.NodeRecord, void, undefined>;
  /** Returns all `nodes` as an async iterator, and the `position` from which the events keep a copy of them current. */
  snapshot(): Promise<Snapshot>;
  /** Counts the node records by state and by reason. */
  totals(filter?: NodeFilter): Promise<fleet.GetFleetTotalsResponse>;
  /** Counts the nodes by health, profile, finding and expiry. `unassessed` is set while the provisioner has nodes to check. */
  health(filter?: NodeFilter): Promise<fleet.GetFleetHealthResponse>;
  /** Lists the hosts that the provisioner is tracking, ordered by identity. The filter has `states` and `identityPrefix`. */
  hosts(filter?: HostFilter): AsyncGenerator<provisioner.Host, void, undefined>;
  /** Returns a host with its recent runs and the conditions that it is waiting for. */
  host(identity: string): Promise<provisioner.GetHostResponse>;
  /** Returns up to 1,000 refusals of the last hour, of one node or of all. */
  refusals(identity?: string): Promise<ListRefusalsResponse>;
  /** Counts the confirmed nodes that need attention, and names up to 1,000 for each problem. */
  problems(): Promise<inspection.ListNodeProblemsResponse>;
  /** Returns the paths, credential terms and facts of the last configuration that a node confirmed. */
  delivery(identity: string): Promise<inspection.GetDeliveryResponse>;
  /** Returns the public parts of the loaded CAs. */
  authorities(): Promise<authorities.GetAuthoritiesResponse>;
  /** Returns the site CAs that each member and discovery instance presents and trusts. */
  serviceAuthorities(): Promise<authorities.ListServiceAuthoritiesResponse>;
  /** Renews the nodes whose certificates have other CAs than these loaded ones. */
  approveAuthorities(
    request: Partial<authorities.ApproveAuthoritiesRequest>,
  ): Promise<authorities.ApproveAuthoritiesResponse>;
  /**
   * Lists the stored facts, labels, token extensions, TPM and verified claims of each node, ordered by identity. A node
   * without a stored input has a `missingReason`.
   */
  profileInputs(filter?: NodeFilter): AsyncGenerator<inspection.NodeProfileInput, void, undefined>;
  /** Lists the bound and the retired names, ordered by identity. The filter has `match` and `token`. */
  identities(filter?: IdentityFilter): AsyncGenerator<identity.Binding, void, undefined>;
  /** Returns up to 1,000 machines that an approval would admit. */
  pending(): Promise<identity.ListPendingMachinesResponse>;
  /** Returns the state and the lag of each webhook. */
  webhooks(): Promise<webhooks.ListWebhooksResponse>;
  /** Lists the published revisions of the profiles, newest first. */
  revisions(): Promise<revisions.ListRevisionsResponse>;
  /** Returns the running and the recent rollouts, newest first. */
  rollouts(): Promise<rollouts.ListRolloutsResponse>;
  /** Returns a rollout and a page of its entries. To follow it, pass the number of entries received so far. */
  rollout(id: string, offset?: number): Promise<rollouts.GetRolloutResponse>;
  /** Returns up to 1,000 of the nodes that a rollout has not reached, from the offset. */
  untouchedNodes(id: string, offset?: number): Promise<rollouts.ListUntouchedNodesResponse>;
  /** Lists the changes of a site that publishes its profiles, newest first. */
  changes(): Promise<changes.ListChangesResponse>;
  /** Returns a change by its ID or its revision's. The first four or more characters suffice. */
  change(id: string): Promise<changes.Change>;
  /**
   * Returns a change once it is no longer `active`, whatever its result. It keeps trying during an outage, and fails
   * with CANCELLED if the signal is aborted.
   */
  waitForChange(id: string, options?: { readonly signal?: AbortSignal | undefined }): Promise<changes.Change>;

  /** Stops admitting hosts and starting runs. */
  pause(message?: string): Promise<provisioner.PauseResponse>;
  /** Ends a pause. */
  resume(message?: string): Promise<provisioner.ResumeResponse>;
  /** Queues a host now. `force` overrides a fence that is far in the future. */
  provision(
    identity: string,
    options?: NodeCallOptions & { readonly force?: boolean | undefined },
  ): Promise<provisioner.ProvisionHostResponse>;
  /** Returns a configured node to provisioning mode. `force` clears its findings about services. */
  reprovision(
    identity: string,
    options?: NodeCallOptions & { readonly force?: boolean | undefined },
  ): Promise<provisioner.ReprovisionHostResponse>;
  /** Restarts a node's agent. */
  restart(identity: string, options?: NodeCallOptions): Promise<fleet.RestartNodeResponse>;
  /** Stops a node's agent. */
  shutdown(identity: string, options?: NodeCallOptions): Promise<fleet.ShutdownNodeResponse>;
  /** Starts to update an enrolled node in place. The `update` of its record shows the result. */
  update(identity: string, options?: { readonly force?: boolean }): Promise<fleet.UpdateNodeResponse>;
  /** Ends an update that still waits for its node. */
  cancelUpdate(identity: string, runId: string): Promise<fleet.CancelUpdateResponse>;
  /** Fetches the output of failed hooks that a managed node has withheld. Requires the admin role. */
  hookOutput(identity: string): Promise<fleet.GetHookOutputResponse>;
  /**
   * Starts to apply an operation to nodes, a few at a time, and returns at once. For an update, pass each node's
   * `fingerprint` from the plan in the option `fingerprints`.
   */
  startRollout(
    operation: Exclude<rollouts.RolloutOperation, 'UNSPECIFIED' | 'UNRECOGNIZED'>,
    identities: readonly string[],
    options?: RolloutOptions,
  ): Promise<rollouts.StartRolloutResponse>;
  /** Stops a rollout, so that no further node begins. */
  stopRollout(id: string): Promise<rollouts.StopRolloutResponse>;
  /** Continues a stopped rollout with its untouched nodes. */
  resumeRollout(id: string): Promise<rollouts.ResumeRolloutResponse>;
  /** Stops a change's rollout, or keeps it from starting. The revision stays current. */
  stopChange(id: string): Promise<changes.Change>;
  /** Predicts `apply` with the same arguments, and stores nothing. `full` adds the unchanged nodes. Requires the admin role. */
  reviewApply(
    files: ProfileFiles,
    options?: ApplyOptions & ReviewOptions,
  ): AsyncGenerator<ChangeReview, void, undefined>;
  /**
   * Publishes the files, which map each path to its content, and returns once they are current. The provisioner then
   * updates the nodes. A lost reply is retried, and never applies the change twice. Requires the admin role.
   */
  apply(files: ProfileFiles, options?: ApplyOptions): Promise<changes.Change>;
  /** Predicts `undo` with the same arguments, and stores nothing. Requires the admin role. */
  reviewUndo(
    change: string,
    options?: UndoOptions & ReviewOptions,
  ): AsyncGenerator<ChangeReview, void, undefined>;
  /** Goes back to a revision that worked before the change, as `apply` does, and returns the undo, which is a change. */
  undo(change: string, options?: UndoOptions): Promise<changes.Change>;
  /** Stops tracking a host, so that its next sighting admits it again. */
  release(identity: string): Promise<provisioner.ReleaseHostResponse>;
  /** Removes a cluster member that is down and gone for good. */
  forgetMember(name: string): Promise<provisioner.ForgetMemberResponse>;
  /** Binds a name to a node key. The fingerprint is needed unless the name is unbound and one machine claims it. */
  approve(identity: string, fingerprint?: string): Promise<identity.ApproveIdentityResponse>;
  /** Refuses every machine under the name, until it is forgotten. */
  retire(identity: string): Promise<identity.RetireIdentityResponse>;
  /** Deletes the name's binding or retirement, and its record. */
  forget(identity: string): Promise<identity.ForgetIdentityResponse>;
  /** Lets one new key with a valid token replace the bound one. `forMs` defaults to an hour, and 0 closes the window. */
  allowRebind(
    identity: string,
    options?: { readonly forMs?: number | undefined },
  ): Promise<identity.AllowRebindResponse>;
  /** Lets new nodes enrol again after a restore or a failover. */
  openEnrolment(options?: { readonly keepRevision?: boolean }): Promise<identity.OpenEnrolmentResponse>;
  /** Permanently revokes operators' or viewers' keys. The revocation is complete if `unconfirmed` is empty. */
  revokeOperator(keyHashes: readonly string[], name?: string): Promise<operators.RevokeOperatorResponse>;
  /** Lists the certificates of admins, operators and viewers that the site has issued or seen. */
  operators(): Promise<operators.ListOperatorsResponse>;
  /** Adds certificates in DER to that list before their first call, so that they can be revoked by name. */
  recordOperators(certificates: readonly Uint8Array[]): Promise<operators.RecordOperatorsResponse>;
  /** Lists the revoked keys. */
  revokedOperators(): Promise<operators.ListRevokedOperatorsResponse>;
  /** Stores a secret's value for all nodes, or for one. It updates no node. Requires the admin role. */
  setSecret(
    name: string,
    value: string | Uint8Array,
    options?: { readonly node?: string | undefined },
  ): Promise<secrets.SetSecretResponse>;
  /** Lists the secrets, or the nodes that have their own value of one. It returns no value. Requires the admin role. */
  secrets(name?: string): AsyncGenerator<secrets.SecretSummary, void, undefined>;
  /** Deletes a stored secret, one node's value of it, or with `all` every node's. Requires the admin role. */
  deleteSecret(
    name: string,
    options?: { readonly node?: string | undefined; readonly all?: boolean; readonly force?: boolean },
  ): Promise<secrets.DeleteSecretResponse>;
  /** Returns the settings that a new node needs beside its token. Requires the admin role. */
  nodeSettings(): Promise<tokens.GetNodeSettingsResponse>;
  /** Returns the names that a join rule covers. Fails unless every live member has the same rules. */
  joinRule(name: string): Promise<tokens.GetJoinRuleResponse>;
  /** Signs a limited provisioning token, which cannot be fetched again. Requires the admin role. */
  issueToken(options?: TokenOptions): Promise<tokens.IssueTokenResponse>;
  /** Adds a token that was signed with the site's key to the list of tokens and to the audit trail. */
  recordToken(token: string): Promise<tokens.RecordTokenResponse>;
  /** Lists the issued and the revoked tokens, ordered by fingerprint. Requires the admin role. */
  tokens(fingerprintPrefix?: string): AsyncGenerator<tokens.TokenSummary, void, undefined>;
  /** Permanently revokes tokens. The revocation is complete if `unconfirmed` is empty. Requires the admin role. */
  revokeTokens(fingerprints: readonly string[]): Promise<tokens.RevokeTokensResponse>;
  /** Predicts what an update would change on each confirmed node, by identity. `selected` marks the nodes to update. */
  plan(
    filter?: NodeFilter,
    options?: { readonly allowRemoval?: boolean; readonly force?: boolean },
  ): AsyncGenerator<plan.NodePlan & { revision: string }, void, undefined>;
  /** Dry-runs the helper on a host's last input, or on the given JSON text. */
  testHelper(
    input: { readonly identity: string } | { readonly inputJson: string },
  ): Promise<provisioner.TestHelperResponse>;
  /** Sends a sample event to a webhook. A failed delivery is reported in the result. */
  testWebhook(name: string): Promise<webhooks.TestWebhookResponse>;
  /** Passes over the event that a webhook's receiver keeps rejecting. */
  skipWebhookEvent(name: string): Promise<webhooks.SkipWebhookEventResponse>;

  /** Ends all subscriptions, cancels the calls in progress and closes the connections. */
  close(): void;
}
