// The entry point of `import ... from 'slipway'`, and of the package slipway-client.

export type { ListRefusalsResponse } from '../shared/gen/readable/slipway/discovery/v1/refusals.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/authorities.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/changes.ts';
export type {
  BindingChange,
  EventType,
  GapReason,
  NodeSummary,
} from '../shared/gen/readable/slipway/provisioner/v1/events.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/host.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/identity.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/inspection.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/operators.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/plan.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/problems.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/provisioner.ts';
export type { ChangeResult } from '../shared/gen/readable/slipway/provisioner/v1/revisions.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/rollouts.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/secrets.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/tokens.ts';
export type * from '../shared/gen/readable/slipway/provisioner/v1/webhooks.ts';
export type {
  ApplyOptions,
  ChangeReview,
  Client,
  ConnectOptions,
  EventFilter,
  EventOf,
  EventsOptions,
  GapEvent,
  HostFilter,
  IdentityFilter,
  NodeCallOptions,
  NodeFilter,
  NodeListOptions,
  ProfileFiles,
  RolloutOptions,
  SlipwayEvent,
  Snapshot,
  TokenOptions,
  UndoOptions,
} from './api.ts';
export { connect } from './connect.ts';
export { type Position, type PositionStore, positionFile } from './position.ts';
export { SettingsError } from './settings-error.ts';
export { SlipwayError, type StatusCode } from './slipway-error.ts';
