// The `webhooks` setting: schema, validation and warnings. No message quotes a URL, which may contain credentials.

import * as z from 'zod';
import { describeKind, expectedButGot } from '../../../shared/config/describe.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import {
  duration,
  enumOf,
  listOf,
  secret,
  secretPath,
  text,
  wholeNumber,
} from '../../../shared/config/fields.ts';
import { suggestion } from '../../../shared/config/nearest.ts';
import { eventTypeNames, outcomeNames } from '../api/event-names.ts';
import { type WebhookSettings, webhookNamePattern } from '../model/webhook.ts';
import { headersField } from './webhook-headers.ts';

/** The entries of `webhooks`. @limit webhooks A configuration error. */
const maxWebhooks = 32;
/** The characters of a webhook's `url`. @limit webhooks A configuration error. */
const maxUrlLength = 4096;
/** A webhook's `batch`, which is the events in one request. @limit webhooks A configuration error. */
const maxBatchEvents = 1_000;
/** A webhook's `timeout`, after which a request is retried. @limit webhooks A configuration error. */
const maxTimeoutMs = 60_000;
const defaultIntervalMs = 60_000;

const webhook = z
  .object(
    {
      name: text(
        'a name of 1 to 63 letters, digits, dots, hyphens and underscores',
        webhookNamePattern,
      ).describe(
        "Identifies the webhook's cursor. A webhook with a new name receives only later events. If " +
          'you use an earlier name again, delivery resumes where it had stopped.',
      ),
      url: secret()
        .superRefine((url, context) => {
          const message = urlProblem(url.reveal());
          if (message !== undefined) context.addIssue({ code: 'custom', message });
        })
        .describe('An `http` or `https` URL. `user:password@` is sent as Basic authentication.'),
      format: enumOf(['cloudevents', 'slack']).default('cloudevents').describe('The format of the requests.'),
      secret_file: secretPath()
        .optional()
        .describe(
          'A file with one to four signing secrets, one per line: base64, with or without `whsec_`. ' +
            'Required for `cloudevents`.',
        ),
      headers: headersField.describe(
        'Further request headers. Each value is a string, or a map with a one-line `file` and an ' +
          'optional `prefix`. Headers that describe the body, the connection or the signature are ' +
          'reserved.',
      ),
      types: enumNames(eventTypeNames, /^(?:EVENT_TYPE_|SLIPWAY\.)/).describe(
        'The event types to send, as for `slipway events --type`. An empty list sends all but ' +
          '`WEBHOOK_SKIPPED`.',
      ),
      outcomes: enumNames(outcomeNames, /^OUTCOME_/).describe(
        'Unless the list is empty, send only `RUN_FINISHED` events with these outcomes.',
      ),
      batch: wholeNumber(1, maxBatchEvents)
        .default(1)
        .describe(
          'For `cloudevents`: the most events in one request. Raise it for a large fleet, because ' +
            'requests are sent one at a time.',
        ),
      // A longer interval would raise the alert about the lag.
      interval: duration({ min: '1s', max: '10m' })
        .optional()
        .meta({
          description: 'For `slack`: the shortest time between messages.',
          defaultText: `\`${formatDuration(defaultIntervalMs)}\``,
        }),
      timeout: duration({ min: '100ms', max: formatDuration(maxTimeoutMs) })
        .prefault('10s')
        .describe('The time limit for one request.'),
    },
    {
      error: ({ input }) =>
        expectedButGot('a map with name, url and secret_file in the file', input, describeKind(input)),
    },
  )
  .transform((settings, context) => {
    const { url, format, secret_file: secretFile, headers, types, outcomes, batch, interval } = settings;
    const reject = (key: string, message: string) =>
      context.addIssue({ code: 'custom', path: [key], message });
    const { username, password } = new URL(url.reveal());
    if (outcomes.length > 0 && types.length > 0 && !types.includes('RUN_FINISHED'))
      reject('outcomes', 'matches no event: only run-finished has an outcome, and types omits it');
    if (format === 'cloudevents' && secretFile === undefined)
      reject('secret_file', 'is required unless format is slack: expected a path');
    if (format === 'cloudevents' && interval !== undefined)
      reject('interval', 'applies only to format: slack');
    if (format === 'slack' && batch > 1)
      reject(
        'batch',
        'does not apply to format: slack, which summarises all waiting events; set interval instead',
      );
    if (username + password !== '' && Object.keys(headers).some((name) => /^authorization$/i.test(name)))
      reject('headers', 'Authorization conflicts with the user name and password in url; remove one of them');
    return { ...settings, interval: interval ?? defaultIntervalMs };
  });

export const webhooksField = listOf(webhook)
  .max(maxWebhooks, `expected at most ${maxWebhooks} webhooks`)
  .superRefine((webhooks, context) => {
    for (const [index, { name }] of webhooks.entries()) {
      if (webhooks.findIndex((other) => other.name === name) === index) continue;
      const message = `expected a unique name, but an earlier webhook is also named ${name}`;
      context.addIssue({ code: 'custom', path: [index, 'name'], message });
    }
  })
  .default([]);

/** Accepts names as the CLI, its JSON and CloudEvents write them, in a list or separated by commas. */
function enumNames(names: readonly string[], prefix: RegExp) {
  const parse = (word: string, context: z.RefinementCtx) => {
    const name = word.trim().toUpperCase().replaceAll(/[- ]/g, '_').replace(prefix, '');
    if (names.includes(name)) return name;
    const message = expectedButGot(`one of ${names.join(', ')}`, word) + suggestion(name, names);
    context.addIssue({ code: 'custom', message });
    return z.NEVER;
  };
  const item = text('a name').transform((words, context) =>
    words.split(',').map((word) => parse(word, context)),
  );
  const toList = (value: unknown) => (typeof value === 'string' ? [value] : value);
  return z
    .preprocess(toList, listOf(item))
    .transform((items) => items.flat())
    .default([]);
}

function urlProblem(url: string): string | undefined {
  if (url.length > maxUrlLength) return `has ${url.length} characters; the limit is ${maxUrlLength}`;
  if (!/^https?:\/\/\S+$/i.test(url) || !URL.canParse(url))
    return 'expected a URL such as https://host/path, without spaces; percent-encode special characters in a password';
  const { username, password, hash } = new URL(url);
  if (hash !== '') return 'has a fragment, which is never sent; write "#" as %23';
  try {
    decodeURIComponent(`${username}:${password}`);
    return undefined;
  } catch {
    return 'has invalid percent-encoding in its user name or password; write "%" as %25';
  }
}

/** Returns true if the webhook's filter passes the start of a problem. */
export function asksForProblems({ types, outcomes }: WebhookSettings): boolean {
  return outcomes.length === 0 && (types.length === 0 || types.includes('PROBLEM_STARTED'));
}

const variableReference = /\$\{\w+\}|\{\{/;

export function webhookWarnings(webhooks: readonly WebhookSettings[]): string[] {
  return webhooks.flatMap(({ name, url, format, headers, types, outcomes }) => {
    const { protocol, hostname } = new URL(url.reveal());
    const warnings: string[] = [];
    if (protocol === 'http:' && !/^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname))
      warnings.push('url uses http, so events and credentials are sent unencrypted');
    if (variableReference.test(url.reveal()))
      warnings.push('variables are not expanded, so url is used as written');
    for (const [key, header] of Object.entries(headers)) {
      if ('value' in header && variableReference.test(header.value.reveal()))
        warnings.push(`variables are not expanded, so the header ${key} is sent as written; use a file`);
    }
    if (hostname === 'hooks.slack.com' && format !== 'slack')
      warnings.push("Slack's incoming webhooks reject CloudEvents; set format: slack");
    if (outcomes.length > 0 && types.some((type) => type !== 'RUN_FINISHED'))
      warnings.push('outcomes excludes every type except run-finished; add a second webhook for the others');
    return warnings.map((warning) => `webhook ${name}: ${warning}`);
  });
}
