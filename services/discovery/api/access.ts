// The roles that may call each discovery RPC.

import type { AccessTable } from '../../../shared/grpc/server/access.js';

/** Access rules for slipway.discovery.v1.NodeDiscoveryService. */
export const discoveryAccess: AccessTable = {
  WatchNodes: ['viewer', 'operator', 'provisioner'],
  ListNodes: ['viewer', 'operator'],
  Discover: ['operator', 'provisioner'],
  AcknowledgeCheckIns: ['provisioner'],
};

/** Access rules for slipway.discovery.v1.BindingService. */
export const bindingAccess: AccessTable = {
  SetBindings: ['provisioner'],
  AddRevokedKeys: ['provisioner'],
  AddRevokedTokens: ['provisioner'],
  GetSiteCas: ['provisioner'],
  SendHeartbeat: ['provisioner'],
};

/** NodeRegistryService is open: nodes have no site certificate, so each report is authenticated on its own. */
export const registryAccess: AccessTable = { Report: 'OPEN' };

/** CallHomeService is open for the same reason. A stream is authenticated by its first report and a nonce. */
export const callHomeAccess: AccessTable = { CallHome: 'OPEN' };

/** CaStatementService is open, because a node must not identify itself to a service that it cannot verify. */
export const caStatementAccess: AccessTable = { GetCaStatements: 'OPEN' };

/** Access rules for slipway.discovery.v1.NodeTunnelService. */
export const tunnelAccess: AccessTable = {
  OpenTunnel: ['provisioner'],
  ReleaseStream: ['provisioner'],
  CallInNodes: ['provisioner'],
};
