// The question, the effect and the request of each action that the dashboard offers.

import type { ComponentChildren } from 'preact';
import type {
  ActionRequest,
  Machine,
  NodeAction,
  Pace,
  PendingRow,
  rolloutOperations,
  Selection,
} from '../protocol.ts';
import { count } from './text.ts';

export interface Prompt {
  readonly question: string;
  readonly effect: string;
  /** The text of the button that confirms. */
  readonly label: string;
  readonly isDangerous?: boolean;
  /** Shown if provisioning is paused. */
  readonly whilePaused?: string;
  readonly details?: ComponentChildren;
  /** The dialog has a field for `message`, `fingerprint` and the pace, if the request has them. */
  readonly request: ActionRequest;
  readonly onDone?: () => void;
}

/** Opens the dialog. Undefined if the user cannot perform actions. */
export type OnAction = ((prompt: Prompt) => void) | undefined;

type Operation = (typeof rolloutOperations)[number];

const defaultPace: Pace = { batchSize: 10, maxFailures: 1 };

export const operationLabels: Readonly<Record<Operation, string>> = {
  update: 'Update',
  provision: 'Retry',
  reprovision: 'Reprovision',
  restart: 'Restart',
};

const effects: Readonly<Record<Operation, string>> = {
  update: 'Each node receives its current configuration in place, and rolls it back if a hook fails.',
  provision: 'This ends any hold or backoff, and queues each node.',
  reprovision:
    'Each node restarts into provisioning mode, and then receives a new configuration and new credentials.',
  restart: "Each node's agent restarts with the configuration that it has.",
};

export const pausePrompt: Prompt = {
  question: 'Pause provisioning?',
  effect:
    'No new runs start. Runs that have started configuring their node finish, and the others return to the front of the queue.',
  label: 'Pause',
  request: { action: 'pause', message: '' },
};

export const resumePrompt: Prompt = {
  question: 'Resume provisioning?',
  effect: 'The provisioner admits nodes and starts runs again.',
  label: 'Resume',
  request: { action: 'resume', message: '' },
};

export const openEnrolmentPrompt: Prompt = {
  question: 'Open enrolment?',
  effect:
    'Any machine with a valid token can then take a name that is not bound, and renewals deliver the certificate names in the profiles. After a restore, run "slipway identity open" instead, which first shows what the store lacks.',
  label: 'Open enrolment',
  request: { action: 'open-enrolment' },
};

export function nodePrompt(action: NodeAction, identity: string): Prompt {
  switch (action) {
    case 'retry':
      return {
        question: `Retry ${identity} now?`,
        effect: 'This ends any hold or backoff and queues the node.',
        label: 'Retry now',
        request: { action, identity },
      };
    case 'reprovision':
      return {
        question: `Reprovision ${identity}?`,
        effect: effects.reprovision.replace('Each', 'The'),
        label: 'Reprovision',
        isDangerous: true,
        whilePaused: 'Provisioning is paused, so the node stays unconfigured until it resumes.',
        request: { action, identity },
      };
    case 'forget':
      return {
        question: `Forget ${identity}?`,
        effect:
          'This deletes its binding and its record. Any machine with a valid token can then take the name.',
        label: 'Forget',
        isDangerous: true,
        request: { action, identity },
      };
    case 'update':
      return rolloutPrompt('update', { identities: [identity] });
    case 'retire':
      return retirePrompt({ identities: [identity] });
  }
}

export function rolloutPrompt(operation: Operation, selection: Selection): Prompt {
  return {
    question: `${operationLabels[operation]} ${subjectOf(selection)}?`,
    effect: effects[operation],
    label: operationLabels[operation],
    isDangerous: operation === 'reprovision',
    request: { action: 'roll', operation, selection, ...defaultPace },
  };
}

export function planPrompt(plan: string, operation: Operation, nodes: number): Prompt {
  const first = operation === 'update' ? ' One node goes first, and its failure stops the rollout.' : '';
  return {
    question: `${operationLabels[operation]} ${count(nodes, 'node')}?`,
    effect: effects[operation] + first,
    label: 'Start rollout',
    isDangerous: operation === 'reprovision',
    request: { action: 'apply', plan, ...defaultPace },
  };
}

export function steerPrompt(step: 'stop' | 'cancel' | 'resume', id: string): Prompt {
  if (step === 'cancel')
    return {
      question: 'Cancel the missed updates?',
      effect: 'An absent node that returns stays outdated until you update it.',
      label: 'Cancel missed updates',
      isDangerous: true,
      request: { action: 'stop-rollout', id },
    };
  const isStop = step === 'stop';
  return {
    question: isStop ? 'Stop this rollout?' : 'Resume this rollout?',
    effect: isStop
      ? 'It sends no more requests. Nodes that are done keep their change, and you can resume it later.'
      : 'It continues with the untouched nodes, and counts failures from zero.',
    label: isStop ? 'Stop' : 'Resume rollout',
    isDangerous: isStop,
    request: { action: `${step}-rollout`, id },
  };
}

export function retirePrompt(selection: Selection): Prompt {
  return {
    question: `Retire ${subjectOf(selection)}?`,
    effect:
      'No machine can use a retired name until you forget it. Credentials that were delivered stay valid until they expire.',
    label: 'Retire',
    isDangerous: true,
    request: { action: 'retire', selection },
  };
}

export function approvePrompt(rows: readonly PendingRow[]): Prompt {
  const machines = rows.map(({ identity, nodeKey }): Machine => ({ identity, nodeKey }));
  return {
    question: `Approve ${rows.length === 1 ? rows[0]?.identity : count(rows.length, 'machine')}?`,
    effect:
      'Anyone with a token can appear here. To be sure, compare the fingerprint with the output of `slipway agent status` on the machine.',
    label: 'Approve',
    details: (
      <ul class="machines" tabIndex={rows.length > 3 ? 0 : undefined}>
        {machines.map(({ identity, nodeKey }) => (
          <li key={identity}>
            {identity} <code>{nodeKey}</code>
          </li>
        ))}
      </ul>
    ),
    request: { action: 'approve', machines },
  };
}

export function verifyPrompt({ identity, nodeKey, boundKey, needsFingerprint }: PendingRow): Prompt {
  const eviction = boundKey === '' ? '' : ' The machine that has the name now will lose it.';
  return {
    question: `Verify and approve ${identity}?`,
    effect: `${needsFingerprint} Run \`slipway agent status\` on the machine, and paste the fingerprint that it prints.${eviction}`,
    label: 'Approve',
    isDangerous: boundKey !== '',
    request: { action: 'verify', identity, nodeKey, boundKey, fingerprint: '' },
  };
}

export function testWebhookPrompt(name: string): Prompt {
  return {
    question: `Test the webhook ${name}?`,
    effect: 'The receiver gets one sample event.',
    label: 'Send sample',
    request: { action: 'test-webhook', name },
  };
}

export function sizeOf(selection: Selection): number {
  return 'count' in selection ? selection.count : selection.identities.length;
}

function subjectOf(selection: Selection): string {
  const only = 'identities' in selection && selection.identities.length === 1 && selection.identities[0];
  return only || count(sizeOf(selection), 'node');
}
