// Describes a node's condition and credentials in a few words. All results are safe for a terminal.

import { CredentialKind } from '../../../shared/gen/slipway/node/v1/installation.ts';
import {
  NodeCondition,
  type NodeCredential,
  type NodeRecord,
  type UpdateStatus,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type { NodePlan } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { isWithdrawn } from '../../../shared/model/causes.ts';
import { describeCredential, isCredentialId } from '../../../shared/model/installation.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { enumName } from '../text/enum-name.ts';
import type { Style } from '../text/style.ts';

const conditions: Partial<Record<NodeCondition, { text: string; style: Style | undefined }>> = {
  [NodeCondition.CURRENT]: { text: 'current', style: undefined },
  [NodeCondition.OUTDATED]: { text: 'outdated', style: 'busy' },
  [NodeCondition.MODIFIED]: { text: 'modified locally', style: 'busy' },
};

/** The text is empty if the node has no condition. */
export function styledCondition({ installation }: NodeRecord): { text: string; style: Style | undefined } {
  if (installation === undefined) return { text: '', style: undefined };
  return conditions[installation.condition] ?? { text: 'unknown', style: undefined };
}

/** Returns a name such as `TLS certificate` for a kind's wire value or a credential's ID. */
export function credentialName(kind: CredentialKind | string, name?: string): string {
  const id = (typeof kind === 'string' ? kind : enumName(CredentialKind, kind)) + (name ? `:${name}` : '');
  return isCredentialId(id) ? printable(describeCredential(id)) : 'credential';
}

/** Returns the credential's fault and failed renewal, or an empty string. */
export function describeFault({ fault, renewalFailure }: NodeCredential): string {
  const parts = [
    fault.toLowerCase().replaceAll('_', ' '),
    renewalFailure && `renewal failed (${renewalFailure})`,
  ];
  return printable(parts.filter(Boolean).join(', '));
}

/** Returns text such as `TLS certificate: missing` for all of the node's credentials, or an empty string. */
export function describeFaults({ installation }: NodeRecord): string {
  return (installation?.credentials ?? [])
    .filter((each) => describeFault(each) !== '')
    .map((each) => `${credentialName(each.kind, each.name)}: ${describeFault(each)}`)
    .join('; ');
}

/** Returns the edited paths, followed by the number that the node did not list. */
export function editedPaths({
  modifiedPaths,
  modifiedCount = 0,
}: Pick<NodePlan, 'modifiedPaths' | 'modifiedCount'>): string[] {
  const unlisted = modifiedCount - modifiedPaths.length;
  return modifiedPaths.map(printable).concat(unlisted > 0 ? `(${count(unlisted, 'more file')})` : []);
}

/** Returns, for example, `confirmed`. A withdrawn update is FAILED in the API. */
export function updateResult({ state, reason }: Pick<UpdateStatus, 'state' | 'reason'>): string {
  return isWithdrawn(reason) ? 'withdrawn' : enumName(UpdateState, state).toLowerCase();
}
