import { createPublicKey } from 'node:crypto';
import { expect, test } from 'vitest';
import { makeCertificate } from '../../../../test/support/certificates.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { type AgentContext, refusedByAgents } from './refused-by-agents.ts';

function refusalOf(reply: object, node: Partial<AgentContext> = {}) {
  const parsed = parseReply(JSON.stringify({ configuration: { a: 'b' }, ...reply }), { filesEnabled: true });
  return refusedByAgents(parsed, undefined, {
    provisioningByDefault: false,
    hasCsr: false,
    csrPublicKey: undefined,
    ...node,
  });
}

test('lists the entries that agents reject, without quoting values', () => {
  const refusal = refusalOf({
    configuration: { a: 's3cret\nline', 'b=c': '1' },
    certificate: 's3cret',
    action_policies: { '../x.policy': '', 'x.txt': '', [`${'x'.repeat(300)}.policy`]: '' },
    opa_policies: { '.rego': '' },
  });
  expect(refusal?.reason).toBe('RPC_FAILED');
  expect(refusal?.problems.map((problem) => problem.split(':')[0])).toEqual([
    ...['configuration', 'configuration', 'certificate'],
    ...['action_policies', 'action_policies', 'action_policies', 'opa_policies'],
  ]);
  expect(refusal?.problems.join()).not.toContain('s3cret');
});

const files = [{ path: 'a', content: '' }];
const enabled = { 'plugin.choria.server.provision': 'Yes' };

test.each([
  [{ configuration: enabled }, false, 'PROVISIONING_ENABLED'],
  [{}, false, undefined],
  [{}, true, 'PROVISIONING_ENABLED'],
  [{ files }, true, undefined],
  [{ files, configuration: enabled }, true, 'PROVISIONING_ENABLED'],
])('%j, with provisioning by default %s: %s', (reply, provisioningByDefault, reason) => {
  expect(refusalOf(reply, { provisioningByDefault })?.reason).toBe(reason);
});

test("requires a certificate without a supplied key to match the node's CSR", async () => {
  const [own, other] = await Promise.all([makeCertificate(), makeCertificate()]);
  const csrPublicKey = createPublicKey(own.keyPem).export({ type: 'spki', format: 'pem' }).toString();
  const node = { hasCsr: true, csrPublicKey };
  expect(refusalOf({ certificate: own.certificatePem }, node)).toBeUndefined();
  expect(refusalOf({ certificate: own.certificatePem, key: own.keyPem })).toBeUndefined();
  for (const refusal of [
    refusalOf({ certificate: other.certificatePem }, node),
    refusalOf({ certificate: own.certificatePem }),
  ]) {
    expect(refusal?.reason).toBe('KEY_CHANGED');
  }
});
