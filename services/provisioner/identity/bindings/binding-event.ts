// Builds the event for a change of a binding.

import type { Identity } from '../../../../shared/model/identity.ts';
import type { BindingChange } from '../../model/binding.ts';
import type { EventOf } from '../../model/event.ts';
import type { Updated } from './bindings.ts';

/** @param by the operator, if one made the change */
export function bindingChanged(
  identity: Identity,
  change: BindingChange,
  { before, after }: Updated,
  by = '',
): EventOf<'BINDING_CHANGED'> {
  return {
    type: 'BINDING_CHANGED',
    identity,
    change,
    nodeKey: after?.nodeKey ?? '',
    previousNodeKey: before?.nodeKey === after?.nodeKey ? '' : (before?.nodeKey ?? ''),
    enrolmentToken: (after ?? before)?.token ?? '',
    by,
  };
}
