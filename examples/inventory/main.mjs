// @ts-check
// Mirrors a Slipway fleet, and serves it as JSON at /nodes. README.md lists the settings.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'slipway';
import { Inventory } from './inventory.mjs';
import { mirror } from './mirror.mjs';

const {
  INVENTORY_FILE = 'inventory.json',
  INVENTORY_HOST = '127.0.0.1',
  INVENTORY_PORT = '8080',
} = process.env;

try {
  const client = connect({ onWarning: log });
  const inventory = new Inventory(INVENTORY_FILE);
  await serve(inventory);
  await mirror(client, inventory, log);
} catch (error) {
  log(`stopping: ${error instanceof Error ? error.message : error}`);
  process.exit(1);
}

/** @param {Inventory} inventory */
async function serve(inventory) {
  const server = createServer((request, response) => {
    if (request.url !== '/nodes') response.writeHead(404).end();
    else if (inventory.position === undefined) response.writeHead(503).end();
    else
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(inventory.list()));
  });
  await once(server.listen(Number(INVENTORY_PORT), INVENTORY_HOST), 'listening');
  log(`serving /nodes on ${INVENTORY_HOST}, port ${INVENTORY_PORT}`);
}

/** @param {string} message */
function log(message) {
  process.stderr.write(`${message}\n`);
}
