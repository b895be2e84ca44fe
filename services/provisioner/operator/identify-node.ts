// Connects to a node outside a run and verifies its identity, for operator requests.

import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import { type Cidr, type Lookup, resolveDialable } from '../../../shared/net/dial-policy.ts';
import {
  awaitsStream,
  describe,
  failedBy,
  showsAnotherCertificate,
} from '../cycle/run/retry/retry-policy.ts';
import { ControlError } from '../model/control-error.ts';
import {
  type Contact,
  type Dial,
  type FirstContact,
  type NodeAddress,
  type NodeAgent,
  NodeCallError,
  type NodeDescription,
} from '../model/node-agent.ts';

export interface IdentifyOptions {
  readonly dial: Dial;
  readonly firstContact: FirstContact;
  /** Networks that may be dialled. */
  readonly networks: readonly Cidr[];
  readonly lookup: Lookup;
  readonly identifyTimeoutMs: number;
  readonly clock: Clock;
}

/** The address at which to contact a node. */
export type NodeLocation =
  /** An operator-supplied host and port. Any certificate is accepted if the node reports the right identity. */
  | { readonly kind: 'GIVEN'; readonly address: string }
  /** A known address, pinned to the known certificate. */
  | { readonly kind: 'KNOWN'; readonly node: NodeAddress };

/** A connection to a node that reported the expected identity. */
export interface IdentifiedNode {
  readonly agent: NodeAgent;
  readonly found: NodeDescription;
  /** IP address and port. */
  readonly address: string;
  /** Hex SHA-256 of the node's certificate; empty without TLS. */
  readonly certificateSha256: string;
}

/**
 * Connects to the node, verifies its identity, calls `act` and closes the connection.
 *
 * @throws ControlError if the node cannot be reached or identified, or any error from `act`
 */
export async function withIdentifiedNode<T>(
  options: IdentifyOptions,
  identity: Identity,
  location: NodeLocation,
  signal: AbortSignal,
  act: (identified: IdentifiedNode) => Promise<T> | T,
): Promise<T> {
  const address =
    location.kind === 'KNOWN' ? location.node.address : await resolve(options, location.address, signal);
  let contact: Contact | undefined;
  try {
    contact =
      location.kind === 'KNOWN' ? knownContact(options.dial, location.node) : options.firstContact(address);
    const { agent, certificateSha256 } = contact;
    const found = await agent.identify({ timeoutMs: options.identifyTimeoutMs, signal });
    if (found.identity !== identity) {
      const message = `${address} answers as ${found.identity}, not as ${identity}`;
      throw new ControlError('NOT_NOW', 'IDENTITY_MISMATCH', message);
    }
    if (found.isOwnedElsewhere)
      throw new ControlError(
        'UNREACHABLE',
        'NO_OWNER',
        `${identity} has just moved to another member; try again`,
      );
    return await act({ agent, found, address, certificateSha256: certificateSha256() });
  } catch (error) {
    if (!(error instanceof NodeCallError)) throw error;
    throw callHomeError(identity, address, error) ?? identifyError(address, error);
  } finally {
    contact?.agent.close();
  }
}

function knownContact(dial: Dial, node: NodeAddress): Contact {
  return { agent: dial(node), certificateSha256: () => node.certificateSha256 };
}

/** Returns undefined unless the node calls home and could not be reached. */
function callHomeError(identity: Identity, address: string, error: NodeCallError): ControlError | undefined {
  const { failure } = error;
  if (!isCallHome(address) || failure.kind !== 'NOT_SENT') return undefined;
  const message = `${identity} calls home and is not reachable: ${failure.message}. ${callHomeAdvice(address, error)}`;
  return new ControlError('UNREACHABLE', 'UNREACHABLE', message, { cause: error });
}

function callHomeAdvice(address: string, { failure }: NodeCallError): string {
  if (awaitsStream(failure)) return 'Try again when it has a place';
  const advice = showsAnotherCertificate(failure)
    ? `To restart, shut down or reprovision its new boot, pass --address ${address}`
    : 'Check that its agent is running and that "slipway nodes --refused" does not list it. ' +
      'A configured node keeps its stream only with call_home_keep_open, and within max_keep_open_streams. ' +
      'A rollout (--match instead of the ID) waits for the next check-in of an enrolled node';
  return `${advice}. To reprovision it without a stream, run "slipway agent reset" on the node`;
}

function identifyError(address: string, error: NodeCallError): ControlError {
  const { failure } = error;
  if (failure.kind === 'KEY_REFUSED')
    return new ControlError('NOT_NOW', failure.reason, `${address} was sent no command: ${failure.message}`);
  if (showsAnotherCertificate(failure)) {
    const message =
      `${address} presented a different certificate than the known boot: the node has rebooted, or ` +
      'another machine has the address; pass the address explicitly to accept the new certificate';
    return new ControlError('UNREACHABLE', 'UNREACHABLE', message, { cause: error });
  }
  const outcome = failedBy(failure, 'IDENTIFY');
  const reason = outcome.kind === 'FAILED' ? outcome.reason : 'RPC_FAILED';
  const message = `${address} does not answer Identify: ${describe(failure)}`;
  return new ControlError(reason === 'UNREACHABLE' ? 'UNREACHABLE' : 'NOT_NOW', reason, message, {
    cause: error,
  });
}

async function resolve(
  { networks, lookup, clock, identifyTimeoutMs }: IdentifyOptions,
  address: string,
  signal: AbortSignal,
): Promise<string> {
  // An unresponsive resolver must not block the call forever.
  const bounded: Lookup = (host) => withTimeout(lookup(host), clock, identifyTimeoutMs, signal);
  const target = await resolveDialable(address, networks, bounded);
  signal.throwIfAborted();
  if (target.ok) return target.address;
  if (target.kind === 'UNRESOLVED') throw new ControlError('UNREACHABLE', 'UNREACHABLE', target.message);
  throw new ControlError('BAD_ADDRESS', 'ARGUMENT_INVALID', target.message);
}

async function withTimeout<T>(work: Promise<T>, clock: Clock, ms: number, signal: AbortSignal): Promise<T> {
  const done = new AbortController();
  const late = sleep(clock, ms, AbortSignal.any([signal, done.signal])).then(() => {
    throw new Error(`no answer within ${ms} ms`);
  });
  try {
    return await Promise.race([work, late]);
  } finally {
    done.abort();
    late.catch(() => {});
  }
}
