// Predicts whether an agent would refuse a configuration, by running the agent's own checks on the request that a
// run would send. An agent may refuse more, depending on its directories.

import { createPublicKey } from 'node:crypto';
import { checkConfiguration } from '../../../../shared/agent/core/arguments.ts';
import { enablesProvisioning, provisionKey } from '../../../../shared/agent/state/settings.ts';
import { clip } from '../../../../shared/text.ts';
import { tryParseCertificate } from '../../../../shared/tls/certificate-chain.ts';
import { isSameKey } from '../../../../shared/trust/same-key.ts';
import { configurationFrom, type EncryptedKey } from '../../cycle/run/configuration.ts';
import { plannedFiles } from '../../model/certificate-files.ts';
import type { HelperReply } from '../../model/helper.ts';

export interface AgentContext {
  /** True if the node is in provisioning mode unless its configuration disables it. */
  readonly provisioningByDefault: boolean;
  /** True if the node generates a CSR, and so has a private key of its own. */
  readonly hasCsr: boolean;
  /** The CSR's public key in PEM, if it is known. */
  readonly csrPublicKey: string | undefined;
}

export interface AgentRefusal {
  /** The reason of the failed run. */
  readonly reason: 'RPC_FAILED' | 'KEY_CHANGED' | 'PROVISIONING_ENABLED';
  /** Human-readable. Each starts with a key of the reply and contains no value. */
  readonly problems: readonly string[];
}

/** The reply's keys for the fields of the request. */
const replyKeys: Readonly<Record<string, string>> = {
  configuration_json: 'configuration',
  certificate_pem: 'certificate',
  key_pem: 'key',
  ssl_dir: 'ssldir',
};

const maxProblems = 20;
const maxProblemBytes = 400;

/** The part of the rules for ssl_dir that all agents share. */
const platform = {
  resolveSslDir: (folder: string) =>
    /\p{Cc}/u.test(folder)
      ? ({ ok: false, problem: 'must not contain control characters' } as const)
      : ({ ok: true, folder } as const),
};

/** @param key the reply's private key, encrypted as in a run */
export function refusedByAgents(
  reply: HelperReply,
  key: EncryptedKey | undefined,
  node: AgentContext,
): AgentRefusal | undefined {
  const credentials = { serverJwt: '', key };
  const request = configurationFrom({
    reply,
    certificates: { files: plannedFiles(reply.issueCertificate), tlsKey: undefined },
    credentials,
    csrSslDir: node.hasCsr ? 'ssl' : '',
    keyDirectory: '',
  });
  // The reply's parser and the feature check have already covered the managed settings.
  const invalid = checkConfiguration({ ...request, digest: '', managedJson: undefined }, platform)
    .slice(0, maxProblems)
    .map(
      ({ field, description }) =>
        `${replyKeys[field] ?? field}: ${clip(description, maxProblemBytes)}; agents reject this`,
    );
  const mismatched = certificateProblems(reply, node);
  const enabled = provisioningProblems({ ...reply, files: request.files }, node);
  const problems = [...invalid, ...mismatched, ...enabled];
  if (problems.length === 0) return undefined;
  const reason =
    invalid.length > 0 ? 'RPC_FAILED' : mismatched.length > 0 ? 'KEY_CHANGED' : 'PROVISIONING_ENABLED';
  return { reason, problems };
}

function certificateProblems({ certificate: pem, key }: HelperReply, node: AgentContext): string[] {
  const certificate = pem === '' ? undefined : tryParseCertificate(pem);
  // The decision has already compared a supplied key with the certificate.
  if (certificate === undefined || key !== undefined) return [];
  if (!node.hasCsr) return ['certificate: has no private key; return key too, or turn on features.pki'];
  try {
    if (
      node.csrPublicKey === undefined ||
      isSameKey(createPublicKey(pem), createPublicKey(node.csrPublicKey))
    )
      return [];
  } catch {
    // A handwritten input may have a placeholder instead of a key.
    return [];
  }
  return ["certificate: is not for the key in the node's CSR; agents reject this"];
}

function provisioningProblems(
  { configuration, files }: HelperReply,
  { provisioningByDefault }: AgentContext,
): string[] {
  if (!enablesProvisioning(configuration, { provisioningByDefault, hasHelperFiles: files.length > 0 }))
    return [];
  const why = configuration.has(provisionKey)
    ? 'leaves provisioning on'
    : "is not set, and the node's token leaves provisioning on";
  return [`configuration.${provisionKey}: ${why}: the node would refuse to restart (PROVISIONING_ENABLED)`];
}
