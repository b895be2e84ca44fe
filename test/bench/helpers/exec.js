// Exec-mode benchmark helper: reads one request and prints a fixed configuration.

import { json } from 'node:stream/consumers';
import { reply } from './reply.js';

process.stdout.write(`${JSON.stringify(reply(await json(process.stdin)))}\n`);
