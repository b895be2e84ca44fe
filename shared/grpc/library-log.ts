// Redirects grpc-js log output, which otherwise goes to stderr in its own format.

import { setLogger } from '@grpc/grpc-js';
import type { Logger } from '../telemetry/logger.ts';

/**
 * Routes grpc-js messages to `log` at debug level. Important failures also reach callers as errors. This
 * affects the whole process, so call it once at startup.
 */
export function routeLibraryLog(log: Logger): void {
  const library = log.child({ library: 'grpc-js' });
  const write = (...parts: unknown[]) =>
    library.debug({ event: 'grpc_library_message' }, redactSecrets(parts.map(String).join(' ')));
  setLogger({ error: write, info: write, debug: write });
}

/** Servers log the headers of every request if GRPC_TRACE is set. */
function redactSecrets(message: string): string {
  return message.replaceAll(secretHeaders, '"$1":["[redacted]"]');
}

/** Matches a secret header in JSON, whose value is an array of strings. */
const secretHeaders = /"(authorization|slipway-proof)":\[(?:"(?:[^"\\]|\\.)*",?)*\]/gi;
