// Writes a log line for each provisioning event. Operators' scripts match the field names.

import { type EventRule, eventRules } from '../../../../shared/model/event-types.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { EventOf, EventSink, ProvisioningEvent } from '../../model/event.ts';

/** This type makes the compiler check that each event has a rule, and has the properties that its rule reads. */
const rules: { readonly [Type in ProvisioningEvent['type']]: EventRule<EventOf<Type>> } = eventRules;

/** Returns a sink that logs each event whose level is enabled. */
export function logLines(log: Logger): EventSink {
  const nameOf = logNames();
  return {
    publish: (event) => {
      const { level: given, message } = rules[event.type] as EventRule<ProvisioningEvent>;
      const level = typeof given === 'function' ? given(event) : given;
      if (level === undefined || message === undefined || !log.isLevelEnabled(level)) return;
      log[level](fieldsOf(event, nameOf), typeof message === 'function' ? message(event) : message);
    },
  };
}

/** The log line's name replaces the type, and the others are nested data for the node's record. */
const unloggedProperties: ReadonlySet<string> = new Set(['type', 'certificates', 'sent']);

/** Returns the lower-case type as `event`, then the event's non-empty properties, with numbers rounded. */
function fieldsOf(event: ProvisioningEvent, nameOf: (key: string) => string): { event: string } {
  const fields: { event: string; [name: string]: unknown } = { event: event.type.toLowerCase() };
  for (const [key, value] of Object.entries(event)) {
    if (unloggedProperties.has(key) || value === '' || value === undefined) continue;
    fields[nameOf(key)] = logValue(value);
  }
  return fields;
}

function logValue(value: unknown): unknown {
  if (typeof value === 'number') return Math.round(value);
  return typeof value === 'bigint' ? value.toString() : value;
}

/** Returns a memoised camelCase to snake_case converter. The cache is bounded by the event types' property names. */
function logNames(): (key: string) => string {
  const names = new Map<string, string>();
  return (key) =>
    names.getOrInsertComputed(key, () => key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));
}
