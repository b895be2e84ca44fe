// Validates the node filter of every list, count and plan, and converts the failures of a selection to gRPC statuses.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { suggestion } from '../../../shared/config/nearest.ts';
import { messageOf } from '../../../shared/errors.ts';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { globSyntaxProblem } from '../../../shared/model/name-pattern.ts';
import { quote } from '../../../shared/text.ts';
import { healths } from '../model/finding.ts';
import { nodeStates } from '../model/node-record.ts';
import type { NodeSelection } from '../model/node-selection.ts';
import { findingCodes } from '../monitoring/diagnosis/rules.ts';
import { SelectionError } from '../monitoring/selection/selector.ts';
import { choices, identityArgument, identityPrefixArgument } from './arguments.ts';

/** The labels in a filter for node records. @limit runs `INVALID_ARGUMENT`. */
const maxLabels = 16;
/** The identities in a filter for node records. @limit runs `INVALID_ARGUMENT`. */
const maxIdentities = 1_000;
/** The data columns in a filter for node records. @limit runs `INVALID_ARGUMENT`. */
const maxDataFilters = 16;
/** The characters of a data column's name or pattern in a filter for node records. @limit runs `INVALID_ARGUMENT`. */
const maxDataTextLength = 253;

const state = z.number().transform((number, context) => {
  const found = nodeStates.find((name) => NodeState[name] === number);
  if (found !== undefined) return found;
  context.addIssue({ code: 'custom', message: `${number} is not a valid state` });
  return z.NEVER;
});

const health = z.number().transform((number, context) => {
  const found = healths.find((name) => NodeHealth[name] === number);
  if (found !== undefined) return found;
  context.addIssue({ code: 'custom', message: `${number} is not a valid health` });
  return z.NEVER;
});

const findingCode = z.string().transform((text, context) => {
  const found = findingCodes.find((code) => code === text.toUpperCase());
  if (found !== undefined) return found;
  const hint = suggestion(text.slice(0, 100), findingCodes) || `; the codes are ${findingCodes.join(', ')}`;
  context.addIssue({ code: 'custom', message: `${quote(text)} is not the code of a finding${hint}` });
  return z.NEVER;
});

const shortText = z
  .string()
  .max(maxDataTextLength, `is too long: expected at most ${maxDataTextLength} characters`);
const dataFilter = z.object({
  column: shortText.regex(/\S/, 'is missing'),
  pattern: shortText.min(1, 'is missing'),
});

const reason = z
  .string()
  .regex(
    /^\w{1,64}$/,
    'is not a reason: expected up to 64 letters, digits and underscores, such as HELPER_EXIT',
  )
  .transform((text) => text.toUpperCase());

const glob = identityPrefixArgument.superRefine((text, context) => {
  const problem = globSyntaxProblem(text);
  if (problem !== undefined) context.addIssue(`is not a valid pattern: ${problem}`);
});

// A change stores its exclusions. If a member that cannot match sets took it over, it would update the excluded nodes.
const exclusion = glob
  .refine((text) => text !== '', 'is empty')
  .refine((text) => !text.includes('['), 'cannot have a set; write a pattern for each alternative');

const labels = z
  .custom<Readonly<Record<string, string>>>((map) => Object.keys(map as object).length <= maxLabels, {
    error: `expected at most ${maxLabels} labels`,
  })
  .refine(
    (map) =>
      Object.entries(map).every(([name, value]) => isLabelText(name, 1, 63) && isLabelText(value, 0, 255)),
    'a name has 1 to 63 characters and a value at most 255, without control characters',
  );

/** An unset filter, and each empty field, matches all records. */
export const nodeFilterArgument = z
  .object({
    states: choices(state),
    reasons: choices(reason),
    match: glob,
    labels,
    identities: choices(identityArgument, maxIdentities),
    expiresBy: z.date('is not a valid time').optional(),
    profiles: choices(z.string().max(4_096, 'is too long: expected at most 4096 characters')),
    findings: choices(findingCode),
    health: choices(health),
    data: choices(dataFilter, maxDataFilters),
    exclude: choices(exclusion),
  })
  .optional()
  .transform(
    (filter): NodeSelection =>
      filter === undefined
        ? {}
        : {
            states: unlessEmpty(filter.states),
            reasons: unlessEmpty(filter.reasons),
            match: unlessEmpty(filter.match),
            labels: filter.labels,
            identities: unlessEmpty(filter.identities),
            expiresBy: filter.expiresBy?.getTime(),
            profiles: unlessEmpty(filter.profiles),
            findings: unlessEmpty(filter.findings),
            health: unlessEmpty(filter.health),
            data: unlessEmpty(filter.data),
            exclude: unlessEmpty(filter.exclude),
          },
  );

const statusOfReason: Readonly<Record<SelectionError['reason'], status>> = {
  UNKNOWN_PROFILE: status.INVALID_ARGUMENT,
  UNKNOWN_COLUMN: status.INVALID_ARGUMENT,
  MEMBER_TOO_OLD: status.FAILED_PRECONDITION,
  PROFILES_DIFFER: status.FAILED_PRECONDITION,
  MEMBER_UNREACHABLE: status.UNAVAILABLE,
};

/**
 * Converts the error of a selection, or of the store.
 *
 * @param action completes "cannot …"
 */
export function selectionFailure(action: string, cause: unknown): RpcError {
  if (cause instanceof SelectionError)
    return new RpcError(statusOfReason[cause.reason], cause.message, { reason: cause.reason, cause });
  const message = `cannot ${action}: ${messageOf(cause)}`;
  return new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}

function isLabelText(text: string, min: number, max: number): boolean {
  return text.length >= min && text.length <= max && !/\p{Cc}/u.test(text);
}

function unlessEmpty<T extends { readonly length: number }>(value: T): T | undefined {
  return value.length === 0 ? undefined : value;
}
