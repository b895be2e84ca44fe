// Names and styles host states.

import { HostState } from '../../shared/gen/slipway/provisioner/v1/host.js';
import { nameOf } from '../text/enum-name.js';
import type { Style, StyledText } from '../text/style.js';

/** Returns the lower-case name, such as `backing off`. */
export function stateName(state: HostState): string {
  return nameOf(HostState, state).toLowerCase().replaceAll('_', ' ');
}

const styles: Partial<Record<HostState, Style>> = {
  [HostState.RUNNING]: 'busy',
  [HostState.BACKING_OFF]: 'bad',
};

/** @param detail appended to the name, such as the queue position or step */
export function styledState(state: HostState, more = ''): StyledText {
  return { text: `${stateName(state)}${more === '' ? '' : ` ${more}`}`, style: styles[state] };
}

const sentences: Readonly<Record<HostState, string>> = {
  [HostState.UNSPECIFIED]: 'is in a state that is not known',
  [HostState.QUEUED]: 'waits for its turn',
  [HostState.RUNNING]: 'is being worked on',
  [HostState.HELD]: 'is held',
  [HostState.BACKING_OFF]: 'waits until it may be tried again',
  [HostState.RELEASED]: 'is not known at present',
  [HostState.UNRECOGNIZED]: 'is in a state that this version does not know',
};

export function stateInWords(state: HostState): string {
  return sentences[state] ?? sentences[HostState.UNRECOGNIZED];
}
