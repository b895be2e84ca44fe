// Checks that the common lists fit a terminal of 80 columns, and still show what users copy or compare.

import { expect, test } from 'vitest';
import { nodeLines, nodeRow } from '../../cli/commands/nodes/rows.ts';
import { historyLines } from '../../cli/commands/profiles/history-lines.ts';
import { listLines } from '../../cli/commands/rollout/lines.ts';
import { tokenLines } from '../../cli/commands/token/list.ts';
import { bindingLines, pendingLines } from '../../cli/presentation/fleet/identities.ts';
import { hostLines, hostRow } from '../../cli/presentation/hosts/rows.ts';
import { Node } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { Change } from '../../shared/gen/slipway/provisioner/v1/changes.ts';
import { Binding, PendingMachine } from '../../shared/gen/slipway/provisioner/v1/identity.ts';
import { Host } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { TokenSummary } from '../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { fromNoon, plainView } from '../support/views.ts';

const view = { ...plainView, columns: 80 };
const identity = 'web-1.example.net';
const address = '198.51.100.17:7430';
const nodeKey = `SHA256:${'k'.repeat(43)}`;
const by = 'deploy-pipeline';
const at = fromNoon(-252);
const reason = 'APPROVAL_REQUIRED';
const title = 'Give the web servers a longer timeout for slow uploads';
const change = Change.create({ id: '195068d4'.repeat(4), title, startedBy: by, startedAt: at });
const refusal = { identity, nodeKey, source: '198.51.100.17', reason, lastAt: at };
const binding = Binding.create({ identity, nodeKey, boundAt: at, approvedBy: by, token: 'f'.repeat(64) });
const token = { fingerprint: 'f'.repeat(64), issuedBy: by, issuedAt: at, uses: 10, identities: [identity] };
const host = Host.create({ identity, address, stateSince: at, lastReason: reason, lastMessage: title });
const seen = { firstSeen: at, lastSeen: at };
const node = Node.create({
  identity,
  address,
  version: '0.7.0',
  component: 'provision_mode_server',
  ...seen,
});

test.each([
  ['identity pending', pendingLines([PendingMachine.create({ refusal })], view), [identity, nodeKey]],
  ['identity list', bindingLines([binding], view), [identity, nodeKey]],
  ['token list', tokenLines([TokenSummary.create(token)], view), ['f'.repeat(12), by]],
  ['rollout list', listLines([{ rollout: undefined, change }], view), ['195068d4', by]],
  ['profiles history', historyLines([change], view), ['195068d4', by]],
  ['hosts', hostLines([hostRow(host, view)], view), [identity, reason]],
  ['nodes', nodeLines([nodeRow(node, view)], view), [identity, address]],
])('%s fits in 80 columns with its names and IDs', (_, rows, words) => {
  const text = rows.join('\n');
  expect(text.split('\n').filter(({ length }) => length > 80)).toEqual([]);
  expect(text.split(/\s+/)).toEqual(expect.arrayContaining(words));
});
