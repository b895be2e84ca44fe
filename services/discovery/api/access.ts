// The roles that may call each discovery RPC.

import type { AccessTable } from '../../../shared/grpc/server/access.ts';
import {
  accessTable,
  type Permission,
  type PermissionTable,
} from '../../../shared/grpc/server/permission.ts';
import { refusalReaders } from '../../../shared/refusals/refusal-service.ts';

const listNodes: Permission = {
  access: ['viewer', 'operator'],
  allows: 'List the nodes that discovery sees',
};
const watchNodes: Permission = {
  access: ['viewer', 'operator', 'provisioner'],
  allows: "Watch the nodes' reports",
};
const listRefusals: Permission = { access: refusalReaders, allows: 'List the refused machines' };
const startCycle: Permission = { access: ['operator', 'provisioner'], allows: 'Start a discovery cycle' };
const reachNodes: Permission = {
  access: ['provisioner'],
  allows: 'Reach the nodes that call home, and acknowledge check-ins',
};
const shareState: Permission = {
  access: ['provisioner'],
  allows: "Send bindings, revocations and heartbeats, and read discovery's CAs",
};
/** Nodes have no site certificate. A stream is authenticated by its first report and a nonce. */
const report: Permission = {
  access: 'OPEN',
  allows: 'Report as a node. Each report is [authenticated](#connections) on its own',
};
/** A node must not identify itself to a service that it cannot verify. */
const fetchStatements: Permission = { access: 'OPEN', allows: 'Fetch the public CA statements' };

/** By gRPC service. */
export const permissions = {
  NodeDiscoveryService: {
    ListNodes: listNodes,
    WatchNodes: watchNodes,
    Discover: startCycle,
    AcknowledgeCheckIns: reachNodes,
  },
  RefusalService: { ListRefusals: listRefusals },
  NodeTunnelService: { OpenTunnel: reachNodes, ReleaseStream: reachNodes, CallInNodes: reachNodes },
  BindingService: {
    SetBindings: shareState,
    AddRevokedKeys: shareState,
    AddRevokedTokens: shareState,
    GetSiteCas: shareState,
    SendHeartbeat: shareState,
  },
  NodeRegistryService: { Report: report },
  CallHomeService: { CallHome: report },
  CaStatementService: { GetCaStatements: fetchStatements },
} satisfies Record<string, PermissionTable>;

export const discoveryAccess: AccessTable = accessTable(permissions.NodeDiscoveryService);
export const tunnelAccess: AccessTable = accessTable(permissions.NodeTunnelService);
export const bindingAccess: AccessTable = accessTable(permissions.BindingService);
export const registryAccess: AccessTable = accessTable(permissions.NodeRegistryService);
export const callHomeAccess: AccessTable = accessTable(permissions.CallHomeService);
export const caStatementAccess: AccessTable = accessTable(permissions.CaStatementService);
