// The codes that the API sends as text, so that commands can interpret them and describe each one.

export { kindOfPart } from '../model/delivery.js';
export type { RecordReason } from '../model/node-record.js';
export type { CancelCause, FailureReason, RefusalReason, UpgradeFailureReason } from '../model/outcome.js';
