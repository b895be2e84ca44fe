// Formats the commands that an operator runs for a site on Kubernetes.

import { join } from 'node:path';
import { pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import { pendingFiles } from '../../../services/provisioner/offline/restore.ts';
import { joinWords, quoteWord } from '../../../shared/process/shell-words.ts';
import { projectRoot } from '../../files/project-root.ts';
import { sitePaths } from '../file-table.ts';

export const applySecrets = 'slipway kubernetes secrets | kubectl apply --server-side -f -';

/** Returns the shell lines that load a restored site's store, and start the site only if that succeeds. */
export function restoreCommands(site: string): string[] {
  const snapshot = join(pendingRestoreFolder, pendingFiles.snapshot);
  return [
    "# These commands stop and replace the release slipway in kubectl's current namespace.",
    `# First check image.registry and postgres.secret in ${sitePaths.helmValues}.`,
    `cd ${quoteWord(site)}`,
    `${helmUpgrade()} --set restore=true`,
    applySecrets,
    'kubectl rollout status statefulset/slipway-provisioner',
    `kubectl exec -i slipway-provisioner-0 -- slipway kubernetes load-store <${snapshot} &&`,
    `  rm -r ${pendingRestoreFolder} &&`,
    `  ${applySecrets} &&`,
    `  ${helmUpgrade()}`,
  ];
}

/** Returns the command that installs or upgrades the chart, in the site's directory. */
export function helmUpgradeWords(): string[] {
  const chart = join(projectRoot(), 'deploy/helm');
  return ['helm', 'upgrade', '--install', 'slipway', chart, '-f', sitePaths.helmValues];
}

function helmUpgrade(): string {
  return joinWords(helmUpgradeWords());
}
