import { expect, test } from 'vitest';
import { CredentialKind } from '../../../shared/gen/slipway/node/v1/installation.ts';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { NodeCondition, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { nodeDetails } from '../../ui/views/node.ts';
import { hostDetails } from './details.ts';

const response = GetHostResponse.create({
  host: { identity: 'n1', state: HostState.RELEASED },
  binding: { nodeKey: 'SHA256:abc' },
  record: {
    identity: 'n1',
    state: NodeState.CONFIRMED,
    stateSince: fromNoon(-7_200),
    profile: 'web',
    revision: '0123456789abcdef',
    credentialExpiresAt: fromNoon(-60),
    lastSeenAt: fromNoon(-30),
    update: { state: UpdateState.FAILED, since: fromNoon(-600), reason: 'ACTIVATION_FAILED', by: 'ops' },
    renewal: { state: UpdateState.CONFIRMED, since: fromNoon(-3_600) },
    health: NodeHealth.FAILING,
    findings: [
      {
        code: 'CREDENTIALS_EXPIRED',
        cause: 'has expired credentials',
        since: fromNoon(-60),
        advice: 'Check the agent',
      },
      {
        code: 'UPDATE_FAILED',
        cause: 'had an update fail',
        details: 'hook failed\n\u001b[2Jbad port',
        advice: 'Fix it',
      },
    ],
  },
});

const facts = `profile       web, revision 01234567
credentials   expired 1 min ago, at 11:59:00
last seen     30 s ago, at 11:59:30
last update   failed 10 min ago, at 11:50:00, ACTIVATION_FAILED, requested by ops
last renewal  confirmed 1 h ago, at 11:00:00`;

test('lists every finding with its code, and escapes its details', () => {
  expect(hostDetails(response, plainView).join('\n')).toContain(`
health        failing
findings      CREDENTIALS_EXPIRED, since 11:59:00: it has expired credentials.
                What to do: Check the agent.
              UPDATE_FAILED: it had an update fail.
                hook failed
                \\u{1b}[2Jbad port
                What to do: Fix it.
`);
});

test('host and the dashboard show the same facts', () => {
  expect(hostDetails(response, plainView).join('\n')).toContain(facts);
  const page = nodeDetails(
    { response, record: response.record, events: [], delivery: { delivery: undefined } },
    plainView,
  );
  expect(page.explanation).toMatchObject({
    verdict: 'n1 is failing.',
    nextSteps: ['What to do: Check the agent.'],
    otherProblems: ['Also, it had an update fail.'],
  });
  expect(
    [page.facts, page.configuration, page.credentials, page.states].map((card) =>
      card.map(({ name }) => name),
    ),
  ).toEqual([
    ['last seen'],
    ['profile', 'revision'],
    ['credentials'],
    ['findings', 'state', 'last update', 'last renewal'],
  ]);
});

test('says that nothing renews the credentials of a node that is not enrolled', () => {
  expect(hostDetails({ ...response, binding: undefined }, plainView).join('\n')).toMatch(
    /nothing renews them, because the node is not enrolled/,
  );
});

test('shows the condition and each credential, and escapes their text', () => {
  const credentials = [{ kind: CredentialKind.TLS_CERTIFICATE, expiresAt: fromNoon(60), issuer: 'CA\u001b' }];
  const installation = {
    condition: NodeCondition.MODIFIED,
    message: '\u001b',
    modifiedPaths: ['/a\u001b'],
    credentials,
  };
  const edited = GetHostResponse.create({
    ...response,
    record: { ...response.record, installation, findings: [] },
  });
  const text = hostDetails(edited, plainView).join('\n');
  expect(text).toMatch(
    /state +confirmed.*modified locally.*\/a.*TLS certificate: expires in 1 min.*issuer CA/s,
  );
  expect(text).not.toContain('\u001b');
});
