// Checks that the node reaches its site at an address, without changing what the site knows about the node.

import { randomUUID } from 'node:crypto';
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

/**
 * Sends the SHUTDOWN report of a boot that never ran, which discovery verifies like any other and then ignores. An
 * enrolled node leaves out its token, so only a discovery service that has its binding from a provisioner accepts it.
 *
 * @returns the address and its error, or undefined if one of the addresses accepts the node
 * @throws the signal's reason
 */
export async function probeSite({
  identity,
  port,
  signal,
  ...options
}: ProbeOptions): Promise<string | undefined> {
  const { config, addresses, clock, log } = options;
  const certificate = await newBootCertificate(identity, clock.now());
  const key = await readNodeKey(config.state_dir);
  const enrolled = key?.enrolment?.isBound;
  const token = enrolled ? undefined : options.token;
  const reporting = new Reporting({ ...options, token, log: log.child({}, { level: 'error' }) });
  const registry = reporting.forBoot(certificate);
  try {
    await registry.report(
      {
        ...{ type: 'SHUTDOWN', eventId: randomUUID(), bootId: newBootId(), sequence: 1, time: clock.now() },
        ...{ identity, version: productVersion(), host: config.advertise_host ?? '', port },
        ...{ provisioned: undefined, nodeKey: key?.prove(certificate.sha256), enrolled },
      },
      signal,
    );
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    const reason = error instanceof RpcError ? error.reason : '';
    // Discovery applies these limits only after it has accepted the node.
    if (['RATE_LIMITED', 'NODES_LIMIT', 'SOURCE_NODES_LIMIT'].includes(reason)) return undefined;
    const why =
      reason === 'KEY_UNKNOWN'
        ? "no provisioner has sent this discovery service the node's key"
        : describeCallFailure(messageOf(error));
    return `${addresses.join(' or ')}: ${why}`;
  } finally {
    await registry.close?.(0);
    reporting.close();
  }
}
