// Builds the request body for an incoming webhook of Slack or Mattermost.

import type { CloudEvent, Payload } from './cloud-events.js';
import { literal } from './slack-literal.js';

/** @param event a summary or a sample */
export function toSlackPayload({ id, data }: CloudEvent): Payload {
  const fields = data as { readonly text: string } | { readonly site: string; readonly webhook: string };
  const text =
    'text' in fields
      ? fields.text
      : `Slipway site ${literal(fields.site, 64)}: this is a test of the webhook ${literal(fields.webhook, 64)}`;
  // Mattermost ignores `blocks`, so the whole message is in `text`.
  const body = { text, parse: 'none', unfurl_links: false, unfurl_media: false };
  return { id, contentType: 'application/json; charset=utf-8', body: Buffer.from(JSON.stringify(body)) };
}
