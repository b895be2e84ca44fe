// A user's program. It must compile without Node.js types, so it takes its settings from the current context.

import { connect, type NodeRecord, positionFile, SlipwayError } from 'slipway';

declare const process: { readonly stdout: { write(text: string): void } };

const client = connect();
const failed: NodeRecord[] = [];
try {
  for await (const node of client.nodes({ states: ['FAILED'] })) failed.push(node);
} catch (error) {
  if (!(error instanceof SlipwayError) || error.code !== 'UNAVAILABLE') throw error;
}

for await (const event of client.events({ position: positionFile('position.json') })) {
  // @ts-expect-error The types are exact, not `any`.
  if (event.type === 'RUN_FINSHED') break;
  const id = event.type === 'GAP' ? 'gap' : event.id;
  const outcome = event.type === 'RUN_FINISHED' ? event.runFinished.outcome : '';
  process.stdout.write(`${JSON.stringify({ id, outcome })}\n`);
}
