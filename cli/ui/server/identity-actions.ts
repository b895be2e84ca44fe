// Approves machines and retires names.

import { counted } from '../../../shared/text.ts';
import { fingerprintFormat, parseFingerprint } from '../../../shared/trust/node-key.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import { type ActionRequest, type Machine, maxNamedNodes, type Notice } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { HttpError } from './http.ts';

/** The requests carry the keys that were shown, so that a machine that appears meanwhile is not approved. */
export function approve(api: ProvisionerApi, machines: readonly Machine[]): Promise<Notice> {
  return changeEach('approved', machines, (machine) => api.approveIdentity({ ...machine, unverified: true }));
}

/** Comparing the fingerprints here keeps a mistyped one from evicting the machine that has the name. */
export async function verify(
  api: ProvisionerApi,
  { identity, nodeKey, fingerprint, boundKey }: Extract<ActionRequest, { action: 'verify' }>,
): Promise<Notice> {
  const entered = parseFingerprint(fingerprint.trim());
  if (entered === undefined) throw new HttpError(400, `a fingerprint is ${fingerprintFormat}`);
  if (entered !== nodeKey)
    throw new HttpError(409, 'this machine has another fingerprint, so it is not the one that you checked');
  const { machines } = await api.listPendingMachines({});
  const machine = machines.find(
    ({ refusal }) => refusal?.identity === identity && refusal.nodeKey === nodeKey,
  );
  if (machine?.boundKey !== boundKey)
    throw new HttpError(
      409,
      'the name was bound to another key meanwhile, or the machine no longer waits; review the list',
    );
  await api.approveIdentity({ identity, nodeKey, unverified: false });
  return { message: `Approved ${identity}` };
}

export async function retire(api: ProvisionerApi, names: readonly string[]): Promise<Notice> {
  if (names.length > maxNamedNodes)
    throw new HttpError(400, `at most ${counted(maxNamedNodes, 'node')} can be retired at once`);
  const nodes = names.map((identity) => ({ identity }));
  return await changeEach('retired', nodes, (node) => api.retireIdentity(node));
}

/** Continues after a refusal of one name, but not if the provisioner is unreachable or denies the caller. */
async function changeEach<Item extends { readonly identity: string }>(
  verb: 'approved' | 'retired',
  items: readonly Item[],
  change: (item: Item) => Promise<unknown>,
): Promise<Notice> {
  let [done, firstFailure] = [0, ''];
  for (const item of items) {
    try {
      await change(item);
      done += 1;
    } catch (error) {
      if (!(error instanceof CommandError) || items.length === 1) throw error;
      firstFailure ||= `${item.identity}: ${error.message}`;
      if (error.exitCode === exitCodes.unreachable || error.exitCode === exitCodes.notAllowed) break;
    }
  }
  if (firstFailure !== '')
    throw new HttpError(409, `only ${done} of ${items.length} were ${verb}. ${firstFailure}`);
  const subject = items.length === 1 ? items[0]?.identity : counted(done, 'name');
  return { message: `${capitalise(verb)} ${subject}` };
}
