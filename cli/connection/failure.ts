// Maps a failed RPC to an error message and an exit code.

import { status } from '@grpc/grpc-js';
import { certificateAdvice, isServiceUnverified } from '../../client/certificate-failure.js';
import { addressVariable, defaultAddress } from '../../client/settings.js';
import { formatDuration } from '../../shared/config/durations.js';
import { describeCallFailure } from '../../shared/grpc/client/describe-failure.js';
import { type RpcError, statusName } from '../../shared/grpc/errors.js';
import { printable } from '../../shared/telemetry/printable.js';
import { CommandError, type ExitCode, exitCodes } from '../command-error.js';
import type { Peer, Target } from './options.js';

const adminHint = `. Select an admin's --context; "slipway operator add NAME --admin" creates its access file`;

export function toCommandError(error: RpcError, target: Target): CommandError {
  return new CommandError(describeError(error, target), { exitCode: exitCodeOf(error.code), cause: error });
}

function describeError(error: RpcError, { peer, addresses, timeoutMs }: Target): string {
  const address = addresses.join(', ');
  const detail = printable(describeCallFailure(error.message));
  const service = `${peer === 'provisioner' ? 'the provisioner' : 'discovery'} at ${address}`;
  const advice = certificateAdvice(error, '--tls-ca');
  switch (error.code) {
    case status.UNAVAILABLE:
      if (isServiceUnverified(error)) return `cannot verify ${service}: ${detail}${advice}`;
      // If a reason is set, the service itself answered and reports that something else is unreachable.
      return error.reason === '' ? `cannot reach ${service}: ${detail}${addressHint(peer, address)}` : detail;
    case status.DEADLINE_EXCEEDED:
      return `no response from ${service} within ${formatDuration(timeoutMs)} (--timeout)`;
    case status.UNAUTHENTICATED:
    case status.PERMISSION_DENIED:
      return `${service} denied the request: ${detail}${detail.includes('needs the role admin') ? adminHint : advice}`;
    case status.UNIMPLEMENTED:
      return `${service}: ${detail}`;
    case status.INTERNAL:
    case status.UNKNOWN:
      return `${service} failed: ${detail} (${statusName(error.code)}); see its log for details`;
    default:
      return detail;
  }
}

/** Suggests the address option if the default address was used. */
function addressHint(peer: Peer, address: string): string {
  if (address !== defaultAddress[peer]) return '';
  return `; to use another address, set --${peer} or ${addressVariable[peer]}`;
}

function exitCodeOf(code: status): ExitCode {
  switch (code) {
    // Every request field comes from the command line.
    case status.INVALID_ARGUMENT:
      return exitCodes.usage;
    case status.NOT_FOUND:
      return exitCodes.notFound;
    case status.UNAVAILABLE:
    case status.DEADLINE_EXCEEDED:
      return exitCodes.unreachable;
    case status.UNAUTHENTICATED:
    case status.PERMISSION_DENIED:
      return exitCodes.notAllowed;
    default:
      return exitCodes.failed;
  }
}
