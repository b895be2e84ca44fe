// Lets discovery probe the simulated nodes.

import type { Prober } from '../../../services/discovery/model/prober.ts';
import { verifyNodeKey } from '../../../shared/trust/node-key.ts';
import type { SimulatedNode } from './node.ts';

/** @param nodeAt returns the machine at an address, even if it is down */
export function simulatedProber(nodeAt: (address: string) => SimulatedNode | undefined): Prober {
  return {
    identify: async (address, certificateSha256) => {
      const boot = nodeAt(address)?.boot;
      if (boot === undefined) return { kind: 'SILENT', why: 'connection refused' };
      if (certificateSha256 !== undefined && certificateSha256 !== boot.certificateSha256) {
        return { kind: 'SILENT', why: 'another certificate' };
      }
      const { identity, bootId, provisioning, version, nodeKey: proof } = boot.agent.identify();
      const shown = boot.certificateSha256;
      const nodeKey = proof && verifyNodeKey(proof, { identity, certificateSha256: shown });
      return { kind: 'ANSWERED', identity, bootId, provisioning, version, certificateSha256: shown, nodeKey };
    },
  };
}
