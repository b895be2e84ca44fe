// Decides whether Configure lists the values of a configuration's secrets, so that the agent can mask them.

import { fitsSecretLimits, type NamedSecret } from '../../../../shared/model/node-files.ts';
import type { HelperReply } from '../../model/helper.ts';

// Limits the cost of the search.
/**
 * A node's files with secrets, for [masking](agent.md#hooks-and-secrets) by its agent.
 * @limit agent The agent does not receive the secrets' values, so the site keeps only the summary of a failure.
 */
const maxContentBytes = 2 ** 20;

/**
 * Returns the values only if the node can read each of them from its files and settings anyway. A template may insert just a
 * hash or a part of a secret, and a supplied key travels encrypted. The values of a helper's secrets are unknown.
 */
export function valuesForAgent(reply: HelperReply): readonly NamedSecret[] | undefined {
  const { secrets, secretValues = [], files, configuration } = reply;
  if (secrets === undefined || !fitsSecretLimits(secretValues)) return undefined;
  const paths = new Set(secrets.paths);
  const contents = [
    ...files.filter(({ path }) => paths.has(path)).map(({ content }) => content),
    ...(secrets.standardFiles ? [...configuration.values()].map((value) => Buffer.from(value)) : []),
  ];
  if (contents.reduce((sum, { length }) => sum + length, 0) > maxContentBytes) return undefined;
  const content = Buffer.concat(contents);
  const isDelivered = ({ value }: NamedSecret) =>
    formsOf(value.reveal()).some((form) => content.includes(form));
  return secretValues.every(isDelivered) ? secretValues : undefined;
}

/** Returns the value as it is, and after the usual filters or `encoding: base64`. */
function formsOf(value: string): (string | Buffer)[] {
  const inUrl = encodeURIComponent(Buffer.from(value).toString());
  const decoded = Buffer.from(value, 'base64');
  const isBase64 = decoded.toString('base64') === value.replaceAll('\n', '');
  return [
    value,
    JSON.stringify(value).slice(1, -1),
    inUrl.replaceAll('%20', '+'),
    Buffer.from(value).toString('base64'),
    ...(isBase64 ? [decoded] : []),
  ];
}
