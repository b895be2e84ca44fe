// The `slipway identity approve` command.

import {
  type ApproveIdentityRequest,
  ApproveIdentityResponse,
} from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import { matchesGlob } from '../../../shared/model/name-pattern.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { fingerprintFormat, parseFingerprint } from '../../../shared/trust/node-key.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { confirm } from '../../confirm.ts';
import { withIdentities } from '../../connection/connect.ts';
import { fetchSiteLabel } from '../../connection/site-label.ts';
import { pendingLines } from '../../presentation/fleet/identities.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { changeEach } from './each.ts';
import { type IdentityConnection, type IdentityOptions, listPending } from './list.ts';

type Options = IdentityOptions & { readonly all?: true };

export async function approve(words: readonly string[], options: Options, terminal: Terminal): Promise<void> {
  const isSelection = options.all === true || options.match !== undefined;
  if (isSelection === words.length > 0)
    throw new UsageError('approve needs either names, or --all or --match');
  const named = parseApprovals(words);
  await withIdentities(options, terminal, async (connection) => {
    const { client, call } = connection;
    const requests = isSelection ? await selectPending(connection, options, terminal) : named;
    const send = (request: ApproveIdentityRequest) => call(client.approveIdentity, request);
    await changeEach(
      requests,
      { type: 'ApproveIdentityResponse', codec: ApproveIdentityResponse, send, describe },
      options,
      terminal,
    );
  });
}

/** Reads `NAME [FINGERPRINT] NAME [FINGERPRINT] ...`. A name cannot contain the colon of a fingerprint. */
function parseApprovals(words: readonly string[]): ApproveIdentityRequest[] {
  const requests: ApproveIdentityRequest[] = [];
  for (const word of words) {
    const [identity, nodeKey, last] = [parseIdentity(word), parseFingerprint(word), requests.at(-1)];
    if (identity !== undefined && requests.some((each) => each.identity === identity))
      throw new UsageError(`${identity} is given twice; nothing was approved`);
    // A fingerprint that has lost its prefix can be a valid name, and its own name would then be approved unverified.
    if (identity !== undefined && !/^(?=.*[A-Z])[A-Za-z0-9]{43}$/.test(word))
      requests.push({ identity, nodeKey: '', unverified: false });
    else if (nodeKey !== undefined && last?.nodeKey === '') last.nodeKey = nodeKey;
    else {
      const expected =
        nodeKey === undefined
          ? `is neither a name nor a fingerprint, which is ${fingerprintFormat}`
          : 'must follow its name';
      throw new UsageError(`${printable(word.slice(0, 300))} ${expected}; nothing was approved`);
    }
  }
  return requests;
}

/** The requests carry the keys that were shown, so that a machine that appears meanwhile is not approved. */
async function selectPending(
  connection: IdentityConnection,
  options: Options,
  terminal: Terminal,
): Promise<ApproveIdentityRequest[]> {
  const glob = options.match?.toLowerCase() ?? '*';
  const { machines } = await listPending(connection, terminal);
  const matching = machines.filter(({ refusal }) => matchesGlob(glob, refusal?.identity ?? ''));
  const selected = matching.filter(({ needsFingerprint }) => needsFingerprint === '');
  if (selected.length < matching.length)
    terminal.err(
      `Left out ${count(matching.length - selected.length, 'machine')} whose fingerprint is needed; see "slipway identity pending".\n`,
    );
  if (selected.length === 0)
    throw new CommandError('no pending machine can be approved by its name alone', {
      exitCode: exitCodes.notFound,
    });
  await confirm(async () => {
    terminal.err(`${pendingLines(selected, viewOf(terminal)).join('\n')}\n`);
    const action = `approve ${count(selected.length, 'machine')} without comparing fingerprints`;
    return { action, site: await fetchSiteLabel(connection) };
  }, terminal);
  return selected.map(({ refusal }) => ({
    identity: refusal?.identity ?? '',
    nodeKey: refusal?.nodeKey ?? '',
    unverified: true,
  }));
}

function describe(
  { binding, previousNodeKey, wasPending, overridesRevocation }: ApproveIdentityResponse,
  { identity }: ApproveIdentityRequest,
): string {
  if (previousNodeKey === binding?.nodeKey && !overridesRevocation)
    return `${identity} is already bound to ${previousNodeKey}.`;
  const revoked = overridesRevocation ? ' Its token is revoked, but this approval admits it.' : '';
  const isSameKey = previousNodeKey === binding?.nodeKey;
  const replaced = previousNodeKey === '' || isSameKey ? '' : `, in place of ${previousNodeKey}`;
  const undo = previousNodeKey === '' ? `forget ${identity}` : `approve ${identity} ${previousNodeKey}`;
  const unseen =
    wasPending || isSameKey
      ? ''
      : ` This key was not pending under this name. If either is mistyped, run "slipway identity ${undo}".`;
  const proof = binding?.awaitsJwt
    ? ' A join rule covers the name, so the machine still needs a valid JWT.'
    : '';
  return `Approved ${identity} with the node key ${binding?.nodeKey}${replaced}.${revoked}${proof}${unseen}`;
}
