// Opens connections to nodes, enforcing the allowed networks and certificate pinning.

import type { Socket } from 'node:net';
import type { ChannelCredentials, ChannelOptions } from '@grpc/grpc-js';
import { nodeChannelOptions } from '../../../../shared/grpc/client/channel.ts';
import { DirectConnection } from '../../../../shared/grpc/client/direct/connection.ts';
import type { OpenSocket } from '../../../../shared/grpc/client/direct/transports.ts';
import {
  type ClientCertificateSource,
  insecureNodeCredentials,
  learningNodeCredentials,
  pinnedNodeCredentials,
} from '../../../../shared/grpc/client/node-credentials.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import { AddressError, parseHostPort } from '../../../../shared/net/addresses.ts';
import { type Cidr, dialRefusal, sourceRefusal } from '../../../../shared/net/dial-policy.ts';
import { tunnelAuthority } from '../../../../shared/tunnel/protocol.ts';
import {
  type Dial,
  type FirstContact,
  type NodeAddress,
  type NodeAgent,
  NodeCallError,
} from '../../model/node-agent.ts';
import { maxReplyBytes, NodeClient, type NodeClientOptions } from './node-client.ts';

export interface DialerOptions extends NodeClientOptions {
  /** Networks that may be dialled. If empty, all except the always-blocked ranges are allowed. */
  readonly networks: readonly Cidr[];
  /** Nodes without a certificate are dialled only in `insecure` mode. */
  readonly tlsMode: 'required' | 'insecure';
  /** Presented to nodes that ask for it. Undefined if tls.mode is insecure. */
  readonly clientCertificate?: ClientCertificateSource | undefined;
  /** Must not be shorter than a call's timeout, or a slow handshake would fail the call early. */
  readonly handshakeMs?: number;
  /** Called if a node's IP address may not be dialled. */
  readonly onAddressRefused?: (identity: string, ip: string, message: string) => void;
  /** Opens a tunnel to a node that calls home. Without it, such nodes cannot be dialled. */
  readonly openTunnel?: (node: NodeAddress, signal: AbortSignal) => Promise<Socket>;
}

/** A connection's credentials, and the certificate to which its proofs are bound. */
interface Trust {
  readonly credentials: ChannelCredentials;
  readonly certificateSha256: () => string;
}

/** Returns a function that connects to a node, over TLS pinned to its boot certificate if that is known. */
export function createDialer(options: DialerOptions): Dial {
  const insecure: Trust = {
    credentials: insecureNodeCredentials(options.clock),
    certificateSha256: () => '',
  };
  return (node) => {
    const { openTunnel } = options;
    if (openTunnel !== undefined && node.identity !== undefined && isCallHome(node.address)) {
      const { host } = parseHostPort(node.address);
      const refusal = sourceRefusal(host, options.networks);
      if (refusal !== undefined) {
        options.onAddressRefused?.(node.identity, host, refusal);
        throw notSent(refusal);
      }
      return open(tunnelAuthority(node.identity), trustOf(node), options, (signal) =>
        openTunnel(node, signal),
      );
    }
    const target = dialable(node.address, options.networks, (ip, message) =>
      options.onAddressRefused?.(node.identity ?? '', ip, message),
    );
    return open(target, trustOf(node), options);
  };

  function trustOf({ address, certificateSha256, anyBoot = false }: NodeAddress): Trust {
    const { tlsMode } = options;
    if (certificateSha256 === '') {
      if (tlsMode === 'insecure') return insecure;
      // The certificate of an earlier boot would not be checked anyway.
      if (anyBoot) return trustOnFirstUse(options);
      throw notSent(`cannot connect to ${address}: its certificate is not known, and tls.mode is required`);
    }
    if (!anyBoot) {
      const credentials = pinnedNodeCredentials(certificateSha256, options);
      return { credentials, certificateSha256: () => certificateSha256 };
    }
    return trustOnFirstUse(options);
  }
}

/**
 * Returns a function that connects to a node of which only the address is known. It uses plaintext if
 * tls.mode is insecure, because the agent may then have no certificate.
 */
export function createFirstContact(options: DialerOptions): FirstContact {
  const { clock, networks, tlsMode } = options;
  return (address) => {
    const target = dialable(address, networks);
    const trust: Trust =
      tlsMode === 'insecure'
        ? { credentials: insecureNodeCredentials(clock), certificateSha256: () => '' }
        : trustOnFirstUse(options);
    return { agent: open(target, trust, options), certificateSha256: trust.certificateSha256 };
  };
}

/** Accepts the first certificate presented and pins it. */
function trustOnFirstUse(options: DialerOptions): Trust {
  let learned = '';
  const learn = (hash: string) => {
    learned = hash;
  };
  return {
    credentials: learningNodeCredentials(learn, options),
    certificateSha256: () => learned,
  };
}

function open(
  target: string,
  { credentials, certificateSha256 }: Trust,
  options: DialerOptions,
  openSocket?: OpenSocket,
): NodeAgent {
  const channelOptions: ChannelOptions = {
    ...nodeChannelOptions,
    'grpc.max_receive_message_length': Math.max(options.maxInventoryBytes, maxReplyBytes),
  };
  return new NodeClient(
    new DirectConnection(target, credentials, channelOptions, openSocket),
    certificateSha256,
    options,
  );
}

function dialable(
  address: string,
  networks: readonly Cidr[],
  onRefused?: (ip: string, message: string) => void,
): string {
  try {
    const { host, port } = parseHostPort(address);
    const refusal = port === 0 ? `${address} has port 0` : dialRefusal(host, networks);
    if (refusal === undefined) return address;
    onRefused?.(host, refusal);
    throw notSent(refusal);
  } catch (error) {
    if (error instanceof AddressError) throw notSent(error.message, error);
    throw error;
  }
}

function notSent(message: string, cause?: unknown): NodeCallError {
  return new NodeCallError({ kind: 'NOT_SENT', code: 'UNAVAILABLE', message }, { cause });
}
