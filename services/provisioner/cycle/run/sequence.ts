// Lists the steps of a run. A gate can skip a step, but the order never changes.

import type { Rejection } from '../../model/binding.ts';
import type { StepName } from '../../model/event.ts';
import type { RunContext, RunFeatures, StepResult, VerdictResult } from './run-context.ts';
import { certificatesToIssue } from './sent-credentials.ts';
import { askAndNoteRefusal } from './steps/ask-helper.ts';
import { configure } from './steps/configure.ts';
import { downloadOrDefer, needsDownload } from './steps/download-release.ts';
import { enrol, usesNodeKey } from './steps/enrol.ts';
import { generateCsr } from './steps/generate-csr.ts';
import { generateKey } from './steps/generate-key.ts';
import { getInventory } from './steps/get-inventory.ts';
import { getJwt } from './steps/get-jwt.ts';
import { identify } from './steps/identify.ts';
import { issueCertificates } from './steps/issue-certificates.ts';
import { makeCredentials } from './steps/make-credentials.ts';
import { prepareCertificates } from './steps/prepare-certificates.ts';
import { restart } from './steps/restart.ts';
import { shutDown } from './steps/shut-down.ts';
import { storeDelivery } from './steps/store-delivery.ts';
import { updateRelease } from './steps/update-release.ts';

export interface Step<Run = RunContext, Verdict = never> {
  /** Appears in events, metrics and traces. */
  readonly name: StepName;
  /** The step is skipped if this returns false. */
  readonly gate: (run: Run) => boolean;
  readonly maxAttempts: number;
  /** The step sends the helper's decision to the node, so the node's token or binding is checked again first. */
  readonly delivers?: true;
  /** Slow work that must precede that check. */
  readonly prepare?: (run: Run) => Promise<Rejection | VerdictResult<Verdict> | undefined>;
  readonly execute: (run: Run, maxAttempts: number) => Promise<StepResult | VerdictResult<Verdict>>;
}

const always = () => true;

function ifFeature(feature: keyof RunFeatures): Step['gate'] {
  return (run) => run.settings.features[feature];
}

function requestsShutdown({ reply }: RunContext): boolean {
  return reply?.shutdown === true;
}

/** Returns true if a server token must be signed or a key encrypted. */
function needsCredentials({ reply, settings }: RunContext): boolean {
  return settings.features.ed25519 || reply?.key !== undefined;
}

function requestsUpgrade({ reply, settings }: RunContext): boolean {
  return settings.features.upgrades && Boolean(reply?.upgrade);
}

function requestsCertificates(run: RunContext): boolean {
  return certificatesToIssue(run) !== undefined;
}

/** The steps of provisioning, in order. The lists of updates and renewals reuse them by their keys. */
export const steps = {
  // Verify the node, and gather its facts.
  identify: { name: 'IDENTIFY', gate: always, maxAttempts: 1, execute: identify },
  getJwt: { name: 'GET_JWT', gate: ifFeature('jwt'), maxAttempts: 3, execute: getJwt },
  enrol: { name: 'ENROL', gate: usesNodeKey, maxAttempts: 1, execute: enrol },
  generateKey: { name: 'GENERATE_KEY', gate: ifFeature('ed25519'), maxAttempts: 5, execute: generateKey },
  getInventory: { name: 'GET_INVENTORY', gate: always, maxAttempts: 5, execute: getInventory },
  generateCsr: { name: 'GENERATE_CSR', gate: ifFeature('pki'), maxAttempts: 1, execute: generateCsr },

  // Ask the profiles or the helper. A deferral, a refusal or a shutdown ends the run.
  askHelper: { name: 'HELPER', gate: always, maxAttempts: 1, execute: askAndNoteRefusal },
  shutDown: { name: 'SHUTDOWN', gate: requestsShutdown, maxAttempts: 3, execute: shutDown },

  // Sign the server token, and encrypt the helper's key.
  makeCredentials: { name: 'CREDENTIALS', gate: needsCredentials, maxAttempts: 1, execute: makeCredentials },

  // Upgrade the agent. After an upgrade or a slow download, a later run configures the node.
  updateRelease: {
    name: 'UPDATE_RELEASE',
    gate: requestsUpgrade,
    maxAttempts: 3,
    execute: updateRelease,
    delivers: true,
  },
  downloadRelease: {
    name: 'UPDATE_RELEASE',
    gate: needsDownload,
    maxAttempts: 3,
    execute: downloadOrDefer,
    delivers: true,
  },

  // Issue certificates for keys that stay on the node.
  prepareCertificates: {
    name: 'PREPARE_CERTIFICATES',
    gate: requestsCertificates,
    maxAttempts: 3,
    execute: prepareCertificates,
  },
  issueCertificates: {
    name: 'ISSUE_CERTIFICATES',
    gate: requestsCertificates,
    maxAttempts: 1,
    execute: issueCertificates,
    delivers: true,
  },

  // Configure the node in one call, and restart it.
  configure: {
    name: 'CONFIGURE',
    gate: always,
    maxAttempts: 5,
    prepare: storeDelivery,
    execute: configure,
    delivers: true,
  },
  restart: { name: 'RESTART', gate: always, maxAttempts: 3, execute: restart },
} satisfies Record<string, Step>;

export const provisioningSteps: readonly Step[] = Object.values(steps);
