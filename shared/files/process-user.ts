// Names the user of this process. A service's messages reach people who run as another user.

import { userInfo } from 'node:os';
import { ignoreErrors } from '../errors.js';

let description: string | undefined;

/** Returns, for example, `user slipway (uid 998)`. A container's user can lack a name, or have another on its host. */
export function processUser(): string {
  description ??= describeUser();
  return description;
}

function describeUser(): string {
  const name = ignoreErrors(() => userInfo().username);
  const uid = `uid ${process.geteuid?.() ?? 'unknown'}`;
  return name === undefined ? uid : `user ${name} (${uid})`;
}
