// Converts a node's summary and its certificates between domain and wire types.

import { NodeSummary as WireSummary } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import type { IssuedCertificate as WireCertificate } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { toTimestamp } from '../../../shared/grpc/time.ts';
import { credentialKinds } from '../../../shared/model/installation.ts';
import type { IssuedCertificate } from '../model/issued-certificate.ts';
import type { NodeSummary } from '../model/node-summary.ts';

export function toWireSummary(node: NodeSummary | 'DELETED'): WireSummary {
  if (node === 'DELETED') return WireSummary.create({ deleted: true });
  return { ...node, deleted: false, certificates: node.certificates.map(toWireCertificate) };
}

export function toWireCertificate(certificate: IssuedCertificate): WireCertificate {
  return { ...certificate, names: [...certificate.names], expiresAt: toTimestamp(certificate.expiresAt) };
}

/** Leaves out the kinds of a later release. */
export function certificatesOfSummary(node: WireSummary | undefined): IssuedCertificate[] | undefined {
  return node?.certificates.flatMap((wire) => {
    const kind = credentialKinds.find((each) => each === wire.kind);
    return kind === undefined ? [] : { ...wire, kind, expiresAt: wire.expiresAt?.getTime() ?? 0 };
  });
}
