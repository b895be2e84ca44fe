// Maps a failed RPC to an error message and an exit code.

import { status } from '@grpc/grpc-js';
import { certificateAdvice, isServiceUnverified } from '../../client/certificate-failure.ts';
import { tooOldReason } from '../../client/provisioner-version.ts';
import { addressVariable, defaultAddress } from '../../client/settings.ts';
import { formatDuration } from '../../shared/config/durations.ts';
import { describeCallFailure } from '../../shared/grpc/client/describe-failure.ts';
import { type RpcError, statusName } from '../../shared/grpc/errors.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError, type ExitCode, exitCodes } from '../command-error.ts';
import type { Peer, Target } from './options.ts';

const adminHint = `. Select an admin's --context; "slipway operator add NAME --admin" creates its access file`;

/** The source on the command line of each request field that filters a list. */
const filterSources: ReadonlyMap<string, string> = new Map([
  ['filter.components', '--component'],
  ['filter.data', '--data'],
  ['filter.exclude', '--exclude'],
  ['filter.expires_by', '--expires-within'],
  ['filter.findings', '--finding'],
  ['filter.health', '--health'],
  ['filter.identities', "the node's name"],
  ['filter.identity', '--host'],
  ['filter.identity_prefix', '--prefix'],
  ['filter.labels', '--label'],
  ['filter.match', '--match'],
  ['filter.outcomes', '--outcome'],
  ['filter.profiles', '--profile'],
  ['filter.reasons', '--reason'],
  ['filter.run_id', '--run'],
  ['filter.states', '--state'],
  ['filter.types', '--type'],
  ['identity_prefix', '--prefix'],
  ['match', '--match'],
  ['states', '--state'],
]);

export function toCommandError(error: RpcError, target: Target): CommandError {
  return new CommandError(describeError(error, target), { exitCode: exitCodeOf(error.code), cause: error });
}

function describeError(error: RpcError, { peer, addresses, timeoutMs, hasFlags = true }: Target): string {
  const address = addresses.join(', ');
  const detail = printable(describeCallFailure(error.message));
  const service = `${peer === 'provisioner' ? 'the provisioner' : 'discovery'} at ${address}`;
  const advice = certificateAdvice(error, '--tls-ca');
  switch (error.code) {
    case status.UNAVAILABLE:
      if (isServiceUnverified(error)) return `cannot verify ${service}: ${detail}${advice}`;
      // If a reason is set, the service itself answered and reports that something else is unreachable.
      return error.reason === ''
        ? `cannot reach ${service}: ${detail}${addressHint(peer, address, hasFlags)}`
        : detail;
    case status.DEADLINE_EXCEEDED:
      return `no response from ${service} within ${formatDuration(timeoutMs)}${hasFlags ? ' (--timeout)' : ''}`;
    case status.UNAUTHENTICATED:
    case status.PERMISSION_DENIED:
      return `${service} denied the request: ${detail}${error.metadata.required_roles === 'admin' ? adminHint : advice}`;
    case status.INVALID_ARGUMENT:
      return describeInvalidFilters(error) || detail;
    case status.UNIMPLEMENTED:
      return error.reason === tooOldReason ? detail : `${service}: ${detail}`;
    case status.INTERNAL:
    case status.UNKNOWN:
      return `${service} failed: ${detail} (${statusName(error.code)}); see its log for details`;
    default:
      return detail;
  }
}

/** Returns a line for each invalid filter, or an empty string if there is none. */
function describeInvalidFilters({ violations }: RpcError): string {
  const lines = violations.flatMap(({ field, description }) => {
    // An entry of a list has a field such as `filter.data.0.column`.
    const source = filterSources.get(field.replace(/\.\d.*/, ''));
    return source === undefined ? [] : `${source}: ${printable(description)}`;
  });
  return [...new Set(lines)].join('\n');
}

/** Suggests the address option if the default address was used. */
function addressHint(peer: Peer, address: string, hasFlags: boolean): string {
  if (address !== defaultAddress[peer]) return '';
  const flag = hasFlags ? `--${peer} or ` : '';
  return `; to use another address, set ${flag}${addressVariable[peer]}`;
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
