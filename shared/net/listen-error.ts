// Turns a failure to bind an address into an error for operators.

/** The message gives the address and the reason. `cause` is the system error. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
}

/**
 * Builds the error for an address that could not be bound.
 *
 * @param address `host:port`
 * @param cause the system error, or a gRPC error whose message contains the system error code
 * @param settings the settings that gave the address, if the address alone does not show them
 */
export function listenError(address: string, cause: Error, settings?: string): ListenError {
  const source = settings === undefined ? '' : ` (${settings})`;
  return new ListenError(`cannot listen on ${address}: ${describeCause(cause.message)}${source}`, { cause });
}

function describeCause(message: string): string {
  if (message.includes('EADDRINUSE')) {
    return 'the address is already in use; stop the other program or configure another address';
  }
  if (message.includes('EACCES'))
    return 'permission denied; use a port above 1023 or grant CAP_NET_BIND_SERVICE';
  if (message.includes('EADDRNOTAVAIL')) return 'the address does not belong to this machine';
  if (message.includes('ENOTFOUND') || message.includes('EAI_AGAIN')) return 'the host name does not resolve';
  return message;
}
