#!/usr/bin/env node
// Prints the provisioner's events, and resumes after any interruption: subscriber.ts [HOST:PORT [POSITION_FILE]]

import { connect, positionFile } from 'slipway';

const [provisioner, file = 'position.json'] = process.argv.slice(2);
const print = (line: string) => process.stdout.write(`${line.trim()}\n`);

for await (const event of connect({ provisioner }).events({ position: positionFile(file) })) {
  if (event.type === 'GAP') {
    print(
      `missed ${event.first} to ${event.last || 'its end'} of log ${event.logId}: GAP_REASON_${event.reason}`,
    );
  } else {
    // Handle the event here. After a crash the last one can arrive again; deduplicate by event.id.
    const result =
      event.type === 'RUN_FINISHED' ? `OUTCOME_${event.runFinished.outcome} ${event.runFinished.reason}` : '';
    print(`${event.sequence} EVENT_TYPE_${event.type} ${event.identity} ${result}`);
  }
}
