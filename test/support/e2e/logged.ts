// Searches the logs of a stack for leaked secrets.

import { readFileSync } from 'node:fs';
import type { Stack } from '../../../cli/demo/launch/stack.ts';

const services = ['discovery', 'provisioner', 'mock-node'] as const;

/** Returns `service: text` for each text that appears in a service's log. */
export function loggedOf(stack: Stack, texts: readonly string[]): string[] {
  return services.flatMap((service) => {
    const log = readFileSync(stack.logFile(service), 'utf8');
    return texts.filter((text) => log.includes(text)).map((text) => `${service}: ${text}`);
  });
}

/** Returns the stack's provisioning secret and provisioning token. */
export function secretsOf({ trust }: Stack): string[] {
  if (trust === undefined) return [];
  return [trust.secret, trust.provisioningToken].map((path) => readFileSync(path, 'utf8').trim());
}
