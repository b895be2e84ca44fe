// Reserves ports for tests, so that they can run beside each other and beside a site on the default ports.

import { readFileSync, writeFileSync } from 'node:fs';
import { freePorts } from '../../cli/demo/launch/ports.ts';

/** The ports that `slipway init` writes. */
const defaultPorts = ['7410', '7412', '7420', '7430'] as const;

/** Returns a port that stays unused until the caller listens on it. The kernel could reassign an ephemeral one. */
export async function freePort(): Promise<number> {
  return (await freePorts(['port'])).port;
}

/**
 * Replaces the default ports in a site's settings and contexts, and switches the services' monitors off.
 *
 * @returns the provisioner's port
 */
export async function moveToFreePorts(files: readonly string[]): Promise<number> {
  const ports = await freePorts(defaultPorts);
  for (const file of files) {
    let text = readFileSync(file, 'utf8');
    for (const port of defaultPorts) text = text.replaceAll(`:${port}"`, `:${ports[port]}"`);
    const isService = /(discovery|provisioner)\.yaml$/.test(file);
    writeFileSync(file, isService ? `${text}monitor_port: 0\n` : text);
  }
  return ports['7420'];
}
