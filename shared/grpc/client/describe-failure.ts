// Rewrites grpc-js connection and deadline errors as short log messages that show the root cause.

/** Extracts the cause from a failed call's message, and adds a hint if the cause is obscure. */
export function describeCallFailure(message: string): string {
  const cause = /Last error: (?:Error: )?(.+?)\. Resolution note:/s.exec(message)?.[1] ?? message;
  // grpc-js reports no more than this when a plaintext connection or a tunnel closes before the HTTP/2 handshake.
  if (/^Failed to connect \(/.test(cause)) {
    return 'the other side hung up before it said anything; if this repeats, compare tls.mode on both sides';
  }
  if (cause.startsWith('The server does not implement the method ')) {
    return `${cause}: the address belongs to a different service or listener; check the port`;
  }
  if (/ HTTP status (?:code )?40[17]$/.test(cause)) {
    return `${cause}: a proxy or load balancer in front of the service requires HTTP authentication; exempt Slipway's gRPC calls from it`;
  }
  return describeTimeout(cause) ?? cause;
}

/** Describes a deadline error, using the phase timings in the grpc-js message. */
function describeTimeout(cause: string): string | undefined {
  if (cause === 'Deadline exceeded') return 'no answer in time';
  const [, seconds, phases = ''] = /^Deadline exceeded after ([\d.]+)s(,.*)?$/.exec(cause) ?? [];
  if (seconds === undefined) return undefined;
  const time = Number(seconds);
  if (phases.endsWith('waiting for name resolution'))
    return timeoutMessage('its name was not resolved', time);
  return timeoutMessage(phases.endsWith('Waiting for LB pick') ? 'no connection' : 'no answer', time);
}

/** Formats a message such as "no answer within 2.5 s". */
export function timeoutMessage(failure: string, seconds: number): string {
  return `${failure} within ${Number(seconds.toFixed(1))} s`;
}
