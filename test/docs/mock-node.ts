// Renders the mock node's flags from its help, and its faults and personas from their doc comments.

import { effectKinds, rpcOfWord } from '../../services/mock-node/faults/fault.ts';
import { usage } from '../../services/mock-node/flags.ts';
import { misbehaviours } from '../../services/mock-node/personas/misbehaviour.ts';
import { personaNames } from '../../services/mock-node/personas/persona.ts';
import { docOf, type Member, membersOf } from './doc-comments.ts';
import { codeBlock, paragraph } from './help-text.ts';
import { markdownTable, type Regions } from './markdown.ts';

const faults = 'services/mock-node/faults/fault.ts';
const personas = 'services/mock-node/personas';

export function mockNodeRegions(): Regions {
  const rpcs = Object.entries(rpcOfWord).map(([word, rpc]) => `\`${word}\` (${rpc})`);
  const effects = [...membersOf(faults, 'Effect'), ...membersOf(faults, 'plainKinds')];
  const lies = misbehaviours.map(({ kind }) => kind);
  return {
    flags: codeBlock('text', [usage.trim()]),
    faults: [paragraph(`The RPCs are ${rpcs.join(', ')}.`), table('Kind', effectKinds, effects)].join('\n\n'),
    personas: [
      table('Persona', personaNames, membersOf(`${personas}/persona.ts`, 'personaNames')),
      table('Variant of `lying`', lies, membersOf(`${personas}/misbehaviour.ts`, 'MisbehaviourKind')),
    ].join('\n\n'),
  };
}

function table(title: string, names: readonly string[], members: readonly Member[]): string {
  return markdownTable([[title, 'Behaviour'], ...names.map((name) => [`\`${name}\``, docOf(members, name)])]);
}
