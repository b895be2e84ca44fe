// Schemas for the position and filter arguments of the event service.

import * as z from 'zod';
import { EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { parseIdentity, parseRunId } from '../../../shared/model/identity.ts';
import { type EventFilter, everyEvent } from '../state/events/watch/filter.ts';
import { choices, identityPrefixArgument, invalidIdentityMessage } from './arguments.ts';

const uuidPattern = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * The position after which a watch starts. Rounding a sequence above 2^53 is harmless: no log is that long.
 */
export const positionSchema = z.object({
  logId: z
    .string()
    .transform((text) => text.toLowerCase())
    .pipe(z.string().regex(uuidPattern, 'is not a valid log ID: expected a UUID')),
  sequence: z.bigint().min(0n, 'expected 0 or more').transform(Number),
});

/** The event filter. If it is absent, all events match. */
export const filterSchema = z
  .object({
    types: choices(named(EventType, 'type')).transform((types) => new Set<string>(types)),
    outcomes: choices(named(Outcome, 'outcome')).transform((outcomes) => new Set<string>(outcomes)),
    identityPrefix: identityPrefixArgument,
    identity: emptyOr(parseIdentity, invalidIdentityMessage),
    runId: emptyOr(parseRunId, 'is not a valid run ID: expected a UUID'),
  })
  .optional()
  .transform((filter): EventFilter => filter ?? everyEvent);

type Names<E> = Exclude<keyof E, 'UNSPECIFIED' | 'UNRECOGNIZED'>;

/** Returns a schema that maps an enum number to its name. Rejects UNSPECIFIED and unknown numbers. */
function named<const E extends Readonly<Record<string, number>>>(numbers: E, label: string) {
  const names = new Map(Object.entries(numbers).map(([name, number]) => [number, name]));
  return z.number().transform((number, context): Names<E> => {
    const name = number > 0 ? names.get(number) : undefined;
    if (name !== undefined) return name as Names<E>;
    context.addIssue({ code: 'custom', message: `${number} is not a valid ${label}` });
    return z.NEVER;
  });
}

function emptyOr(parse: (text: string) => string | undefined, problem: string) {
  return z.string().transform((text, context): string => {
    const parsed = text === '' ? '' : parse(text);
    if (parsed !== undefined) return parsed;
    context.addIssue({ code: 'custom', message: problem });
    return z.NEVER;
  });
}
