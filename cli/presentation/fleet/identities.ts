// Formats bindings and pending machines.

import { formatDuration } from '../../../shared/config/durations.ts';
import { Refusal } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type Binding,
  BindingState,
  type PendingMachine,
} from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { enumName } from '../text/enum-name.ts';
import { type Column, table } from '../text/table.ts';
import { formatClock, formatDistance } from '../text/time.ts';
import type { View } from '../text/view.ts';

const bindingColumns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'NODE KEY', noTruncate: true },
  { title: 'SINCE', alignRight: true },
  { title: 'NOTE', optional: true },
  { title: 'TOKEN', optional: true },
];

const pendingColumns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'NODE KEY', noTruncate: true },
  { title: 'SOURCE', noTruncate: true },
  { title: 'REASON', noTruncate: true },
  { title: 'LAST', alignRight: true },
  { title: 'NEEDS FINGERPRINT' },
];

export function bindingLines(bindings: readonly Binding[], view: View): string[] {
  const rows = bindings.map((binding) =>
    [
      binding.identity,
      enumName(BindingState, binding.state).toLowerCase(),
      binding.nodeKey || '-',
      formatDistance(binding.retiredAt ?? binding.boundAt, view),
      bindingNote(binding, view),
      binding.token,
    ].map(printable),
  );
  return table(bindingColumns, rows, view);
}

/** Returns the node key and what else is notable about a binding, or an empty string without one. */
export function describeBinding(binding: Binding | undefined, view: View): string {
  return printable([binding?.nodeKey, binding && bindingNote(binding, view)].filter(Boolean).join(', '));
}

/** Returns the name's join rule, who approved or retired it, how its key can be replaced, and when it is forgotten. */
export function bindingNote(binding: Binding, view: View): string {
  const ephemeral = binding.ephemeral && `ephemeral (${formatDuration(fromDuration(binding.ephemeral))})`;
  const join = binding.awaitsJwt
    ? 'still needs a JWT'
    : binding.joinRule && `joined by rule ${binding.joinRule}`;
  return [join, ephemeral, stateNote(binding, view)].filter(Boolean).join(', ');
}

function stateNote({ state, retiredBy, approvedBy, rebindableUntil }: Binding, view: View): string {
  if (state === BindingState.RETIRED) return `retired by ${retiredBy}`;
  if (state !== BindingState.REBINDABLE) return approvedBy && `approved by ${approvedBy}`;
  return rebindableUntil === undefined
    ? 'enrolled by a rebindable token'
    : `replaceable until ${formatClock(rebindableUntil, view)}`;
}

export function pendingLines(machines: readonly PendingMachine[], view: View): string[] {
  const rows = machines.map(({ refusal = Refusal.create(), needsFingerprint }) =>
    [
      refusal.identity,
      refusal.nodeKey ?? '-',
      refusal.source,
      refusal.reason,
      formatDistance(refusal.lastAt, view),
      needsFingerprint,
    ].map(printable),
  );
  return table(pendingColumns, rows, view);
}
