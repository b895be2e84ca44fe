// Checks that the node reaches its site at an address, without changing what the site knows about the node.

import { randomUUID } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { newBootCertificate } from '../../shared/agent/reports/boot-certificate.js';
import { messageOf } from '../../shared/errors.js';
import { describeCallFailure } from '../../shared/grpc/client/describe-failure.js';
import { RpcError } from '../../shared/grpc/errors.js';
import { type Identity, newBootId } from '../../shared/model/identity.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { readNodeKey } from './control/state-dir.js';
import { Reporting, type ReportingOptions } from './reporting.js';

export interface ProbeOptions extends ReportingOptions {
  readonly identity: Identity;
  readonly port: number;
  readonly signal: AbortSignal;
}

interface ProbeResult {
  readonly failure?: string;
  /** The address at which the provisioner would dial the node, if discovery has said so. */
  readonly sourceIp?: string | undefined;
}

/**
 * Returns the addresses and their error, or undefined if one of them accepts the node.
 *
 * @param current the addresses in use
 * @throws the signal's reason
 */
export async function probeSite(
  options: ProbeOptions,
  current: readonly string[],
): Promise<string | undefined> {
  const { addresses, config } = options;
  const { failure, sourceIp } = await sendProbe(options);
  if (failure !== undefined) return `${addresses.join(' or ')}: ${failure}`;
  if (sourceIp === undefined || config.advertise_host !== undefined || addresses === current)
    return undefined;
  const own = Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address));
  // Behind one-to-one NAT, the node is dialled at an address that is not its own.
  if (own.includes(sourceIp) || (await sendProbe({ ...options, addresses: current })).sourceIp === sourceIp)
    return undefined;
  return `${addresses.join(' or ')}: discovery sees the node at ${sourceIp}, as through a load balancer, so the provisioner could not dial it; the node needs call_home`;
}

/**
 * Sends the SHUTDOWN report of a boot that never ran, which discovery verifies like any other, but does not pass on. An
 * enrolled node leaves out its token, so that an older discovery service needs its binding too.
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
    // Discovery applies this limit only after it has accepted the node. A large rollout must not fail because of it.
    if (reason === 'RATE_LIMITED') return {};
    const why =
      reason === 'KEY_UNKNOWN'
        ? "no provisioner has sent this discovery service the node's key"
        : describeCallFailure(messageOf(error));
    return { failure: why };
  } finally {
    await registry.close?.(0);
    reporting.close();
  }
}
