// @ts-check
// Health check of the mock node's container. The node's flags decide what is checked: the monitor's /readyz, or else
// the first listener. Without either, as for nodes that call home, the process only has to be running.

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { parseArgs } from 'node:util';

try {
  await check(mockNodeArguments());
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 1;
}

/** @param {string[]} args */
async function check(args) {
  const { values } = parseArgs({
    args,
    strict: false,
    options: {
      listen: { type: 'string', default: '0.0.0.0:7430' },
      'monitor-host': { type: 'string', default: '0.0.0.0' },
      'monitor-port': { type: 'string', default: '0' },
    },
  });
  if (Number(values['monitor-port']) !== 0) {
    const host = String(values['monitor-host']).replace(/.*:.*/, '[$&]');
    const response = await fetch(`http://${host}:${values['monitor-port']}/readyz`);
    if (!response.ok) throw new Error(await response.text());
    return;
  }
  const { hostname, port } = new URL(`tcp://${values.listen}`);
  if (port === '0' || values['call-home'] || values['call-home-keep-open']) return;
  const socket = connect(Number(port), hostname.replace(/^\[|\]$/g, ''));
  await once(socket, 'connect');
  socket.destroy();
}

/** @returns {string[]} the command line of the process that runs the entry point or "slipway mock-node" */
function mockNodeArguments() {
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const words = commandLineOf(pid);
    if (words.some((word) => /^mock-node$|mock-node\/main\.js$/.test(word))) return words;
  }
  throw new Error('the mock node is not running');
}

/**
 * @param {string} pid
 * @returns {string[]} no words if the process has ended
 */
function commandLineOf(pid) {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
  } catch {
    return [];
  }
}
