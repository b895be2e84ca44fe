// The codes that the API sends as text, so that commands can interpret them and describe each one.

export { kindOfPart } from '../model/delivery.ts';
export type { CancelCause } from '../model/outcome.ts';
