// The kinds of history. Each favours the actions that lead to some rare situations, and includes all the others.

import type { FaultPoint } from '../../simulation/faults.ts';
import type { ActionName } from './actions.ts';

/** An action that happens at one of a run's calls or hooks. */
export interface Interruption {
  readonly action: ActionName;
  readonly during: 'forceUpdate' | 'reprovision' | 'renewal' | 'rollOut';
  readonly at: FaultPoint;
}

export type Sequence = readonly (ActionName | Interruption)[];

export interface Theme {
  readonly name: string;
  readonly nodes: number;
  readonly isCluster?: boolean;
  /** Slow calls make updates overlap with each other, and with the next action. */
  readonly hasSlowCalls?: boolean;
  /** Replaces some of the usual weights. */
  readonly weights: Partial<Record<ActionName, number>>;
  /** Each acts on one node, in a way that chance alone would hardly produce. A history includes most of them. */
  readonly sequences: readonly Sequence[];
}

export const usualWeights: Readonly<Record<ActionName, number>> = {
  editFile: 3,
  editNames: 4,
  editClaims: 2,
  editSecret: 2,
  editDirectory: 1,
  refuse: 1,
  accept: 1,
  block: 1,
  unblock: 1,
  changeTlsCa: 1,
  changeSshCa: 1,
  update: 4,
  forceUpdate: 2,
  updateAll: 4,
  rollOut: 1,
  stopRollout: 1,
  resumeRollout: 1,
  reprovision: 2,
  retire: 1,
  pause: 1,
  rotateCa: 1,
  backup: 2,
  restore: 3,
  forceRestore: 0,
  reopen: 1,
  crashProvisioner: 2,
  crashDiscovery: 1,
  crashOwner: 1,
  stopOwner: 1,
  provisionerClock: 2,
  crashNode: 2,
  absence: 1,
  nodeClock: 2,
  snapshot: 2,
  revert: 3,
  deleteCredential: 3,
  loseProxyCertificates: 1,
  disturbProxy: 1,
  editLocally: 2,
};

export const themes: readonly Theme[] = [
  {
    name: 'damaged nodes',
    nodes: 3,
    weights: { crashNode: 6, absence: 4, revert: 8, deleteCredential: 6, refuse: 3 },
    sequences: [
      ['block', { action: 'crashNode', during: 'forceUpdate', at: 'Hook' }, 'unblock'],
      ['disturbProxy', 'loseProxyCertificates'],
      [{ action: 'revert', during: 'reprovision', at: 'Configure' }],
      [{ action: 'absence', during: 'forceUpdate', at: 'Hook' }],
    ],
  },
  {
    name: 'rollouts',
    nodes: 5,
    hasSlowCalls: true,
    weights: { rollOut: 28, stopRollout: 8, resumeRollout: 6, absence: 6, pause: 2 },
    sequences: [
      ['absence', 'rollOut', 'editFile'],
      ['disturbProxy', 'editSecret', 'updateAll'],
      [{ action: 'pause', during: 'rollOut', at: 'Configure' }],
    ],
  },
  {
    name: 'restores',
    nodes: 3,
    weights: { restore: 6, backup: 4, rotateCa: 2 },
    sequences: [
      ['editNames', 'update', 'restore'],
      ['absence', 'rotateCa', 'restore'],
      ['retire', 'forceRestore'],
    ],
  },
  {
    name: 'a cluster',
    nodes: 3,
    isCluster: true,
    hasSlowCalls: true,
    weights: { rollOut: 10, crashOwner: 8, stopOwner: 6 },
    sequences: [['rollOut', 'crashOwner'], [{ action: 'crashOwner', during: 'forceUpdate', at: 'Restart' }]],
  },
];
