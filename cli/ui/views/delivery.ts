// Formats the file names, credentials and facts of a node's last confirmed configuration.

import type {
  DeliveredCredential,
  GetDeliveryResponse,
} from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { factsOf, noDeliveryNote, noFactsNote } from '../../presentation/hosts/delivery.ts';
import type { Field } from '../../presentation/text/fields.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { formatWireDuration } from '../../presentation/text/time.ts';
import type { NodeDetails } from '../protocol.ts';

type Details = Pick<NodeDetails, 'paths' | 'reported' | 'deliveryNote'> & { readonly credentials: Field[] };

const kinds: ReadonlyMap<string, string> = new Map([
  ['TLS_CERTIFICATE', 'TLS'],
  ['SSH_HOST_CERTIFICATE', 'SSH host'],
  ['HELPER_CERTIFICATE', 'TLS'],
  ['SERVER_TOKEN', 'server token'],
]);

/** The facts on a node's page in the dashboard. @limit commands The others are omitted. */
const maxFacts = 500;

export function deliveryDetails(response: GetDeliveryResponse | CommandError): Details {
  const missing = (deliveryNote: string) => ({ paths: [], reported: [], credentials: [], deliveryNote });
  if (response instanceof CommandError) return missing(sentence(capitalise(response.message)));
  if (response.delivery === undefined) return missing(noDeliveryNote);
  const { paths, credentials, factsJson } = response.delivery;
  const reported = factsOf(factsJson);
  const cut = reported.length > maxFacts ? `Only the first ${maxFacts} facts are shown.` : '';
  return {
    paths: paths.map(printable),
    credentials: credentials.map(credentialField),
    reported: reported.slice(0, maxFacts),
    deliveryNote: factsJson === '' ? noFactsNote : cut,
  };
}

function credentialField({ kind, directory, name, names, lifetime }: DeliveredCredential): Field {
  const terms = [directory && `in ${name ?? directory}`, lifetime && `for ${formatWireDuration(lifetime)}`];
  const issuer = kind === 'HELPER_CERTIFICATE' ? 'Signed by the helper' : 'Issued';
  const lines = [names.join(', '), [issuer, ...terms.toReversed()].filter(Boolean).join(' ')];
  return [kinds.get(kind) ?? printable(kind), lines.map(printable)];
}
