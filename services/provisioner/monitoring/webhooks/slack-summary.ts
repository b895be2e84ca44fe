// Condenses any number of events into the text of one chat message.

import { counted } from '../../../../shared/text.ts';
import type { CloudEvent } from './cloud-events.ts';
import { literal } from './slack-literal.ts';
import { topicOf } from './slack-topics.ts';

// Slack and Mattermost may split a longer message, which could cut a code span in two.
/** The characters of a Slack message. @limit webhooks Details are left out, but every event is counted. */
const maxLength = 4000;
/** The characters of a node's name in a Slack message. @limit webhooks The name is truncated. */
const maxNameLength = 100;
/** The characters that a Slack message quotes from a node's event. @limit webhooks The text is truncated. */
const maxMessageLength = 200;

/** Room for the line that counts the events of omitted groups. */
const reservedLength = 50;

/** Beyond this number, groups are formed by title alone, because nodes can invent reasons. */
const maxDetailedGroups = 24;

const maxNames = 3;

interface Group {
  readonly heading: string;
  readonly names: Set<string>;
  count: number;
  /** The message of the latest event. */
  message: string;
  readonly limit: number | undefined;
}

export class Summary {
  readonly #site: string;
  /** In the order of their latest events, so that the last of a pause and a resume is also listed last. */
  readonly #groups = new Map<string, Group>();
  #count = 0;
  #firstTime: string | undefined;
  #lastTime: string | undefined;

  constructor(site: string) {
    this.#site = site;
  }

  add(event: CloudEvent): void {
    const { title, reason, by, message, maxLength: limit } = topicOf(event);
    const detailed = `${title}${reason && ` with ${literal(reason, limit ?? 40)}`}${by && ` by ${literal(by, 64)}`}`;
    const hasRoom = this.#groups.has(detailed) || this.#groups.size < maxDetailedGroups;
    const heading = hasRoom ? detailed : title;
    const group = this.#groups.get(heading) ?? { heading, names: new Set(), count: 0, message, limit };
    this.#groups.delete(heading);
    this.#groups.set(heading, group);
    if (event.subject !== undefined) group.names.add(event.subject);
    group.count++;
    group.message = message;
    this.#count++;
    this.#firstTime ??= event.time;
    this.#lastTime = event.time ?? this.#lastTime;
  }

  /** Returns a title line and a line per group. If they are too long, it drops messages, then names, then groups. */
  text(): string {
    const title = `Slipway site ${literal(this.#site, 64)}: ${counted(this.#count, 'event')}${this.#period()}`;
    const groups = [...this.#groups.values()];
    for (const parts of [3, 2]) {
      const text = [title, ...groups.map((group) => partsOf(group).slice(0, parts).join(''))].join('\n');
      if (text.length <= maxLength) return text;
    }
    let [text, omitted] = [title, 0];
    for (const group of groups) {
      const longer = `${text}\n${partsOf(group)[0]}`;
      if (longer.length <= maxLength - reservedLength) text = longer;
      else omitted += group.count;
    }
    return omitted === 0 ? text : `${text}\n• ${counted(omitted, 'other event')}`;
  }

  #period(): string {
    const [from, to] = [this.#firstTime, this.#lastTime].map((time) => time?.slice(0, 16).replace('T', ' '));
    if (from === undefined || to === undefined) return '';
    if (from === to) return ` at ${from} UTC`;
    return ` from ${from} to ${to.replace(from.slice(0, 11), '')} UTC`;
  }
}

/** Returns the parts of a group's line, most important first. */
function partsOf(group: Group): readonly [string, string, string] {
  const { heading, count, names, message, limit = maxMessageLength } = group;
  const shown = [...names].slice(0, maxNames).map((name) => literal(name, maxNameLength));
  const others = names.size > maxNames ? ` and ${counted(names.size - maxNames, 'other')}` : '';
  return [
    `• ${heading}${count > 1 ? `, ${counted(count, 'time')}` : ''}`,
    names.size === 0 ? '' : `: ${shown.join(', ')}${others}`,
    message && `. ${count > 1 ? 'Latest message' : 'Message'}: ${literal(message, limit)}`,
  ];
}
