// The ordered list of a run's steps. Gates skip steps but never reorder them.

import type { Rejection } from '../../model/binding.js';
import type { StepName } from '../../model/event.js';
import type { UpdateVerdict } from './run.js';
import type { RunContext, RunFeatures, StepResult } from './run-context.js';
import { certificatesToIssue } from './sent-credentials.js';
import { askForRenewal } from './steps/ask-for-renewal.js';
import { askForUpdate } from './steps/ask-for-update.js';
import { configure } from './steps/configure.js';
import { downloadRelease, needsDownload } from './steps/download-release.js';
import { enrol, usesNodeKey } from './steps/enrol.js';
import { generateCsr } from './steps/generate-csr.js';
import { generateKey } from './steps/generate-key.js';
import { getInventory } from './steps/get-inventory.js';
import { getJwt } from './steps/get-jwt.js';
import { identify } from './steps/identify.js';
import { askAndNoteRefusal } from './steps/installed.js';
import { issueCertificates } from './steps/issue-certificates.js';
import { makeCredentials } from './steps/make-credentials.js';
import { prepareCertificates } from './steps/prepare-certificates.js';
import { restart } from './steps/restart.js';
import { shutDown } from './steps/shut-down.js';
import { storeDelivery } from './steps/store-delivery.js';
import { updateRelease } from './steps/update-release.js';
import { checkRollout } from './steps/update-verdict.js';

export interface Step {
  readonly name: StepName;
  /** The step is skipped if this returns false. */
  readonly gate: (run: RunContext) => boolean;
  readonly maxAttempts: number;
  /** The step sends the helper's decision to the node, so the node's token or binding is checked again first. */
  readonly delivers?: true;
  /** Slow work that must precede that check. */
  readonly prepare?: (run: RunContext) => Promise<Rejection | UpdateVerdict | undefined>;
  readonly execute: (run: RunContext, maxAttempts: number) => Promise<StepResult>;
}

const always = () => true;

function ifFeature(feature: keyof RunFeatures): Step['gate'] {
  return (run) => run.settings.features[feature];
}

function requestsUpgrade({ reply, settings, task }: RunContext): boolean {
  return settings.features.upgrades && Boolean(reply?.upgrade) && task.update === undefined;
}

function requestsCertificates(run: RunContext): boolean {
  return certificatesToIssue(run) !== undefined;
}

/** Returns true if a server token must be signed or a key encrypted. */
function needsCredentials({ reply, settings }: RunContext): boolean {
  return settings.features.ed25519 || reply?.key !== undefined;
}

export const sequence: readonly Step[] = [
  { name: 'IDENTIFY', gate: always, maxAttempts: 1, execute: identify },
  { name: 'GET_JWT', gate: ifFeature('jwt'), maxAttempts: 3, execute: getJwt },
  { name: 'ENROL', gate: usesNodeKey, maxAttempts: 1, execute: enrol },
  { name: 'GENERATE_KEY', gate: ifFeature('ed25519'), maxAttempts: 5, execute: generateKey },
  { name: 'GET_INVENTORY', gate: always, maxAttempts: 5, execute: getInventory },
  { name: 'GENERATE_CSR', gate: ifFeature('pki'), maxAttempts: 1, execute: generateCsr },
  {
    name: 'HELPER',
    gate: ({ task }) => task.update === undefined,
    maxAttempts: 1,
    execute: askAndNoteRefusal,
  },
  {
    name: 'HELPER',
    gate: ({ task }) => task.update?.kind === 'update',
    maxAttempts: 1,
    execute: askForUpdate,
  },
  {
    name: 'HELPER',
    gate: ({ task }) => task.update?.kind === 'renewal',
    maxAttempts: 1,
    execute: askForRenewal,
  },
  { name: 'SHUTDOWN', gate: (run) => run.reply?.shutdown ?? false, maxAttempts: 3, execute: shutDown },
  { name: 'CREDENTIALS', gate: needsCredentials, maxAttempts: 1, execute: makeCredentials },
  { name: 'UPDATE_RELEASE', gate: requestsUpgrade, maxAttempts: 3, execute: updateRelease, delivers: true },
  { name: 'UPDATE_RELEASE', gate: needsDownload, maxAttempts: 3, execute: downloadRelease, delivers: true },
  { name: 'PREPARE_CERTIFICATES', gate: requestsCertificates, maxAttempts: 3, execute: prepareCertificates },
  {
    name: 'ISSUE_CERTIFICATES',
    gate: requestsCertificates,
    maxAttempts: 1,
    execute: issueCertificates,
    delivers: true,
  },
  {
    name: 'CONFIGURE',
    gate: always,
    maxAttempts: 5,
    execute: configure,
    prepare: async (run) => (await storeDelivery(run)) ?? (await checkRollout(run)),
    delivers: true,
  },
  { name: 'RESTART', gate: always, maxAttempts: 3, execute: restart },
];
