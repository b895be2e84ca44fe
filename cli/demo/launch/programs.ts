// Locates the services' built files, and gives the options with which their containers run them.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../files/project-root.ts';

/** The services that can be launched. */
export type ServiceName = 'discovery' | 'provisioner' | 'mock-node';

/** Returns the absolute path of a service's built entry point. Throws if the project is not built. */
export function entryPoint(service: ServiceName): string {
  return builtFile(`services/${service}/main.js`);
}

/**
 * Returns the Node.js options that the service's container uses. A run's allocations are short-lived, so a young
 * generation four times the default size makes garbage collection four times less frequent.
 */
export function nodeOptions(service: ServiceName): readonly string[] {
  return service === 'provisioner' ? ['--max-semi-space-size=64'] : [];
}

/**
 * Returns the environment variables that the service's container uses. Unless the trim threshold is set, glibc
 * raises it after large frees, up to 64 MiB, and then returns less memory to the system.
 */
export function serviceEnvironment(service: ServiceName): NodeJS.ProcessEnv {
  return service === 'provisioner' ? { MALLOC_TRIM_THRESHOLD_: '1048576' } : {};
}

/** Returns the absolute path of a file under dist/. Throws if the project is not built. */
export function builtFile(path: string): string {
  const file = join(projectRoot(), 'dist', path);
  if (!existsSync(file)) throw new Error(`${file} is missing: run "npm run build" first`);
  return file;
}
