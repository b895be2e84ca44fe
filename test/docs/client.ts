// Renders the reference of the client and the events from the doc comments of their declarations.

import { eventRules } from '../../shared/model/event-types.ts';
import { docOf, membersOf } from './doc-comments.ts';
import { markdownTable, type Regions } from './markdown.ts';

const api = 'client/api.ts';
/** Generated from events.proto, with its comments. */
const events = 'shared/gen/readable/slipway/provisioner/v1/events.ts';

export function clientRegions(): Regions {
  return {
    'connect-options': fieldTable('Option', api, 'ConnectOptions'),
    methods: methodTable(),
    'method-options': ['NodeCallOptions', 'TokenOptions', 'ApplyOptions']
      .map((name) => fieldTable(`\`${name}\``, api, name))
      .join('\n\n'),
    'events-options': fieldTable('Option', api, 'EventsOptions'),
    'event-filter': fieldTable('Field of `filter`', events, 'EventFilter'),
    'event-types': eventTypeTable(),
    'node-summary': [
      fieldTable('Field of `node`', events, 'NodeSummary'),
      fieldTable('Field of a certificate', events.replace('events.ts', 'host.ts'), 'IssuedCertificate'),
    ].join('\n\n'),
  };
}

function fieldTable(title: string, path: string, declaration: string): string {
  const rows = membersOf(path, declaration).map(({ name, doc }) => [`\`${name}\``, doc]);
  return markdownTable([[title, 'Meaning'], ...rows]);
}

function methodTable(): string {
  const rows = membersOf(api, 'Client').map(({ code, doc }) => {
    const signature = simplified(code);
    const end = signature.lastIndexOf('): ') + 1;
    return [`\`${signature.slice(0, end)}\``, doc, `\`${signature.slice(end + ': '.length)}\``];
  });
  return markdownTable([['Method', 'Meaning', 'Result'], ...rows]);
}

/** Removes the parts of a signature that matter only to the compiler. */
function simplified(signature: string): string {
  return signature
    .replaceAll(/readonly | \| undefined|, void, undefined|\b[a-z]+\.(?=[A-Z])/g, '')
    .replaceAll(/(?<=\() |, (?=\))|;(?= \})/g, '');
}

/** `eventRules` has related types next to each other, which the contract's numbering does not. */
function eventTypeTable(): string {
  const types = membersOf(events, 'EventType');
  const rows = Object.keys(eventRules).map((type) => [
    `\`${type}\``,
    docOf(types, type).replace(/^\S+ - /, ''),
  ]);
  return markdownTable([['Type', 'Meaning'], ...rows]);
}
