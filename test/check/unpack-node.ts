// Unpacks the pinned Node.js of the agent's packages below a directory, and prints the folder to add to the PATH.

import { chmodSync } from 'node:fs';
import { dirname } from 'node:path';
import { pinnedRuntimes } from '../../packaging/agent/pinned-node.ts';
import { pinnedNodeEnv } from '../support/pinned-node.ts';

const directory = process.argv[2];
if (directory === undefined) throw new Error('usage: unpack-node.ts DIRECTORY');

const debianArchitecture = process.arch === 'x64' ? 'amd64' : process.arch;
const runtimes = pinnedRuntimes(directory, await pinnedNodeEnv(), () => {});
const runtime = runtimes.find(({ architecture }) => architecture === debianArchitecture);
if (runtime === undefined) throw new Error(`no Node.js is pinned for ${process.arch}`);
chmodSync(runtime.binary, 0o755);
process.stdout.write(`${dirname(runtime.binary)}\n`);
