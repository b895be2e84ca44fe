// Extracts the fields of an event that filters match on.

import type { ProvisioningEvent } from '../../../model/event.ts';
import type { EventHeader } from '../../../model/log-reader.ts';

export function headerOf(event: ProvisioningEvent): EventHeader {
  return {
    type: event.type,
    identity: 'identity' in event ? event.identity : '',
    runId: ('runId' in event && event.runId) || '',
    ...(event.type === 'RUN_FINISHED'
      ? { outcome: event.outcome, configurationDigest: event.configurationDigest }
      : { outcome: '' }),
  };
}
