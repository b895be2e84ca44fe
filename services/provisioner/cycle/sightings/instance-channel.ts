// Channel settings for dialling one instance of a discovery service by its own address.

import type { ChannelOptions } from '@grpc/grpc-js';
import { serviceChannelOptions } from '../../../../shared/grpc/client/channel.ts';
import { parseHostPort } from '../../../../shared/net/addresses.ts';

/**
 * Returns the options for a channel whose target is an instance's IP address and port. The channel uses the
 * configured name for SNI, certificate verification and `:authority`, as if it had resolved the name itself.
 *
 * @param discovery host:port as configured
 */
export function instanceChannelOptions(discovery: string): ChannelOptions {
  return {
    ...serviceChannelOptions,
    'grpc.default_authority': discovery,
    'grpc.ssl_target_name_override': parseHostPort(discovery).host,
  };
}
