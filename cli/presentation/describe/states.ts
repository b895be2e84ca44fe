// Names and styles host states and the steps of a run.

import { HostState, Step } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { enumName } from '../text/enum-name.ts';
import type { Style, StyledText } from '../text/style.ts';

/** Returns the lower-case name, such as `backing off`. */
export function stateName(state: HostState): string {
  return enumName(HostState, state).toLowerCase().replaceAll('_', ' ');
}

/** Returns a step's name for people. In the API's step HELPER, either a profile or the helper decides. */
export function stepName(step: Step): string {
  return step === Step.HELPER ? 'DECIDE' : enumName(Step, step);
}

const styles: Partial<Record<HostState, Style>> = {
  [HostState.RUNNING]: 'busy',
  [HostState.BACKING_OFF]: 'bad',
};

/** @param detail appended to the name, such as the queue position or step */
export function styledState(state: HostState, detail = ''): StyledText {
  return { text: `${stateName(state)}${detail === '' ? '' : ` ${detail}`}`, style: styles[state] };
}
