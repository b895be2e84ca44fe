// The access table of NodeAgentService. Every RPC is open at the TLS level, because the agent authenticates
// callers by proof instead of by client certificate.

import type { AccessTable } from '../../../shared/grpc/server/access.ts';

export const agentAccess: AccessTable = {
  Identify: 'OPEN',
  GetJwt: 'OPEN',
  GenerateEd25519Key: 'OPEN',
  GetInventory: 'OPEN',
  GenerateCsr: 'OPEN',
  PrepareCertificates: 'OPEN',
  UpdateRelease: 'OPEN',
  Configure: 'OPEN',
  Restart: 'OPEN',
  Shutdown: 'OPEN',
  Reprovision: 'OPEN',
  GetRunStatus: 'OPEN',
};
