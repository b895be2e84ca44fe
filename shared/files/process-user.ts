// Names the user of this process for error messages, because an operator usually runs as another user than the service.

import { userInfo } from 'node:os';
import { ignoreErrors } from '../errors.ts';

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
