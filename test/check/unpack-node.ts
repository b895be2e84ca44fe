// Unpacks the pinned Node.js of the agent's packages below a directory, and prints the folder to add to the PATH.

import { dirname } from 'node:path';
import { pinnedRuntimes } from '../../packaging/agent/pinned-node.js';
import { inspectRuntime } from '../../packaging/agent/runtime.js';
import { pinnedNodeEnv } from '../support/pinned-node.js';

const directory = process.argv[2];
if (directory === undefined) throw new Error('usage: unpack-node.ts DIRECTORY');

const { architecture } = inspectRuntime(process.execPath);
const runtimes = pinnedRuntimes(directory, await pinnedNodeEnv(), () => {});
const runtime = runtimes.find((each) => each.architecture === architecture);
if (runtime === undefined) throw new Error(`no Node.js is pinned for ${architecture}`);
process.stdout.write(`${dirname(runtime.binary)}\n`);
