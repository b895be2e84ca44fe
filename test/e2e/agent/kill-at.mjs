// Preloaded into an agent. Sends it SIGKILL just before its Nth change to the file system (N is KILL_AT),
// counting from the moment it starts to stage a configuration.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

let remaining = Number(process.env.KILL_AT);
let counting = false;

for (const name of ['mkdir', 'rename', 'renameSync', 'linkSync', 'rmSync', 'rmdirSync', 'rm']) {
  const original = fs[name];
  fs[name] = (path, ...rest) => {
    counting ||= String(path).includes('staging-');
    const isChange = name === 'mkdir' || fs.existsSync(path);
    if (counting && isChange && --remaining === 0) process.kill(process.pid, 'SIGKILL');
    return original(path, ...rest);
  };
}
syncBuiltinESMExports();
