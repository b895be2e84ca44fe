// The entry point of `import ... from 'slipway'`, and of the package slipway-client.

export type { ListRefusalsResponse } from '../shared/gen/readable/slipway/discovery/v1/refusals.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/authorities.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/changes.js';
export type {
  BindingChange,
  EventType,
  GapReason,
  NodeSummary,
} from '../shared/gen/readable/slipway/provisioner/v1/events.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/fleet.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/host.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/identity.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/inspection.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/operators.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/plan.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/problems.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/provisioner.js';
export type { ChangeResult } from '../shared/gen/readable/slipway/provisioner/v1/revisions.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/rollouts.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/secrets.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/tokens.js';
export type * from '../shared/gen/readable/slipway/provisioner/v1/webhooks.js';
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
} from './api.js';
export { connect } from './connect.js';
export { type Position, type PositionStore, positionFile } from './position.js';
export { SettingsError } from './settings-error.js';
export { SlipwayError, type StatusCode } from './slipway-error.js';
