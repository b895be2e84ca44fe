// Checks that the node reaches its site at an address, without changing the site's record of the node.

import { randomUUID } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { status } from '@grpc/grpc-js';
import { newBootCertificate } from '../../shared/agent/reports/boot-certificate.ts';
import { messageOf } from '../../shared/errors.ts';
import { describeCallFailure } from '../../shared/grpc/client/describe-failure.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { type Identity, newBootId } from '../../shared/model/identity.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { readNodeKey } from './control/state-dir.ts';
import { Reporting, type ReportingOptions } from './reporting.ts';

export interface ProbeOptions extends ReportingOptions {
  readonly identity: Identity;
  readonly port: number;
  readonly signal: AbortSignal;
}

interface ProbeResult {
  readonly failure?: string;
  readonly isRateLimited?: boolean;
  /** True if discovery refused the node only because it is overloaded, or has just started. */
  readonly isSiteUnready?: boolean;
  /** The address at which the provisioner would dial the node, if discovery returns it. */
  readonly sourceIp?: string | undefined;
}

/** Addresses on these interfaces repeat across machines, so they do not prove that a connection came from this one. */
const sharedInterfaces = /^(?:lo$|docker|podman|virbr|br-|cni)/;

/**
 * Returns the addresses and their error, or undefined if one of them accepts the node.
 *
 * @param current the addresses in use, if the node is to move from them
 * @throws the signal's reason
 */
export async function probeSite(
  options: ProbeOptions,
  current?: readonly string[],
): Promise<string | undefined> {
  const failed = (why: string) => `${options.addresses.join(' or ')}: ${why}`;
  const { failure, isRateLimited, sourceIp } = await sendProbe(options);
  const needsSource = current !== undefined && !options.config.call_home;
  // Discovery applies its rate limit only after it has accepted the node. A large rollout must not fail because of it.
  if (failure !== undefined) return isRateLimited && !needsSource ? undefined : failed(failure);
  if (!needsSource || sourceIp === undefined) return undefined;
  const isOwn = Object.entries(networkInterfaces()).some(
    ([name, each = []]) => !sharedInterfaces.test(name) && each.some(({ address }) => address === sourceIp),
  );
  // Behind one-to-one NAT, the node is dialled at an address that is not its own.
  if (isOwn || (await sendProbe({ ...options, addresses: current })).sourceIp === sourceIp) return undefined;
  return failed(
    `discovery sees the node at ${sourceIp}, as through a load balancer, so the provisioner could not dial it; the node needs call_home`,
  );
}

/**
 * Like {@link probeSite}, but only tests the connection, so it also passes if discovery is not ready for the node.
 *
 * @throws the signal's reason
 */
export async function probeConnection(options: ProbeOptions): Promise<string | undefined> {
  const failures: string[] = [];
  for (const address of new Set(options.addresses)) {
    const { failure, isSiteUnready } = await sendProbe({ ...options, addresses: [address] });
    if (failure === undefined || isSiteUnready) return undefined;
    failures.push(`${address}: ${failure}`);
  }
  return failures.join('; ');
}

/**
 * Sends the SHUTDOWN report of a boot that never ran, which discovery verifies like any other, but does not pass on. An
 * enrolled node leaves out its token, because the probe must show that discovery accepts its key.
 */
async function sendProbe({ identity, port, signal, ...options }: ProbeOptions): Promise<ProbeResult> {
  const { config, clock, log } = options;
  const certificate = await newBootCertificate(identity, clock.now());
  const key = await readNodeKey(config.state_dir);
  const enrolled = key?.enrolment?.isBound;
  const token = enrolled ? undefined : options.token;
  let sourceIp: string | undefined;
  const onSourceIp = (ip: string) => {
    sourceIp = ip;
  };
  const reporting = new Reporting({ ...options, token, onSourceIp, log: log.child({}, { level: 'error' }) });
  const registry = reporting.forBoot(certificate);
  try {
    await registry.report(
      {
        ...{ type: 'SHUTDOWN', eventId: randomUUID(), bootId: newBootId(), sequence: 1, time: clock.now() },
        ...{ identity, version: productVersion(), host: config.advertise_host ?? '', port },
        ...{ provisioned: undefined, nodeKey: key?.prove(certificate.sha256), enrolled, probe: true },
      },
      signal,
    );
    return { sourceIp };
  } catch (error) {
    signal.throwIfAborted();
    const reason = error instanceof RpcError ? error.reason : '';
    const why =
      reason === 'KEY_UNKNOWN'
        ? "no provisioner has sent this discovery service the node's key"
        : describeCallFailure(messageOf(error));
    const isOverloaded = error instanceof RpcError && error.code === status.RESOURCE_EXHAUSTED;
    return {
      failure: why,
      isRateLimited: reason === 'RATE_LIMITED',
      isSiteUnready: isOverloaded || reason === 'KEY_UNKNOWN',
    };
  } finally {
    await registry.close?.(0);
    reporting.close();
  }
}
