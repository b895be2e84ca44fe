// Formats pending machines and bindings.

import { Refusal } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type Binding,
  BindingState,
  type PendingMachine,
} from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { bindingNote } from '../../presentation/fleet/identities.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import type { Field } from '../../presentation/text/fields.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { formatTime } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { BindingRow, PendingRow, Tone } from '../protocol.ts';
import { ago, labelOf } from './tones.ts';

const tones: Readonly<Partial<Record<BindingState, Tone>>> = {
  [BindingState.BOUND]: 'good',
  [BindingState.REBINDABLE]: 'warning',
};

export function pendingRow(machine: PendingMachine, view: View): PendingRow {
  const { refusal = Refusal.create(), boundKey, needsFingerprint } = machine;
  return {
    identity: printable(refusal.identity),
    nodeKey: printable(refusal.nodeKey ?? ''),
    source: printable(refusal.source),
    last: ago(refusal.lastAt, view),
    boundKey: printable(boundKey),
    needsFingerprint: needsFingerprint && sentence(capitalise(printable(needsFingerprint))),
  };
}

export function bindingRow(binding: Binding, view: View): BindingRow {
  const { identity, state, nodeKey, retiredAt, boundAt } = binding;
  return {
    identity: printable(identity),
    state: { text: labelOf(enumName(BindingState, state)), tone: tones[state] ?? 'neutral' },
    nodeKey: printable(nodeKey),
    since: ago(retiredAt ?? boundAt, view),
    note: capitalise(printable(bindingNote(binding, view))),
    isRetired: state === BindingState.RETIRED,
  };
}

/** Returns the fields of the node page's key card. */
export function bindingFields(binding: Binding | undefined, view: View): Field[] {
  if (binding === undefined) return [];
  const { nodeKey, state, note } = bindingRow(binding, view);
  return [
    ['fingerprint', nodeKey],
    ['state', [state.text, note]],
    ['bound', formatTime(binding.boundAt, view)],
    ['retired', formatTime(binding.retiredAt, view)],
  ];
}
