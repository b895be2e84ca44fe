// Channel options for nodes (thousands of short-lived channels) and for services (a few long-lived ones).

import type { ChannelOptions } from '@grpc/grpc-js';
import { parseHostPort } from '../../net/addresses.ts';

const maxServiceMessageBytes = 4 << 20;

/**
 * The HTTP/2 flow-control window. A full event batch is about 60 kB, so the default of 64 KiB would make the
 * service wait for each window update and send more, smaller writes.
 */
const serviceWindowBytes = 256 << 10;

/** Applies to all node replies except the inventory. */
const maxNodeMessageBytes = 1 << 20;

const commonOptions = {
  // Closing a channel scans the entire global pool, which dominates CPU time with thousands of nodes.
  'grpc.use_local_subchannel_pool': 1,
  // Proxy environment variables are meant for web traffic, not for nodes and services inside a site.
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  // Callers decide on retries, because only they know whether a call is idempotent.
  'grpc.enable_retries': 0,
  'grpc.service_config_disable_resolution': 1,
} as const satisfies ChannelOptions;

/** Only for Slipway's own services. By default, grpc-go and gRPC core allow one ping in five minutes. */
export const keepaliveOptions = {
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
} as const satisfies ChannelOptions;

/** Options for a channel to one node, opened for a single run or probe. Its calls have deadlines. */
export const nodeChannelOptions: Readonly<ChannelOptions> = Object.freeze({
  ...commonOptions,
  'grpc.max_receive_message_length': maxNodeMessageBytes,
});

/** Options for a node's channel to discovery's host:port. They also hold if the channel dials a proxy. */
export function discoveryChannelOptions(address: string): ChannelOptions {
  return {
    ...nodeChannelOptions,
    // Heartbeats detect a dead connection, and some proxies punish frequent pings.
    'grpc.keepalive_time_ms': -1,
    'grpc.default_authority': address,
    'grpc.ssl_target_name_override': parseHostPort(address).host,
  };
}

/** Options for a long-lived channel to a service, which reconnects automatically. */
export const serviceChannelOptions: Readonly<ChannelOptions> = Object.freeze({
  ...commonOptions,
  ...keepaliveOptions,
  'grpc.max_receive_message_length': maxServiceMessageBytes,
  'grpc-node.flow_control_window': serviceWindowBytes,
  'grpc.initial_reconnect_backoff_ms': 250,
  'grpc.max_reconnect_backoff_ms': 5_000,
});
