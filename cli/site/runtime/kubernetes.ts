// Creates the files that only a site on Kubernetes has.

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../files/write.ts';
import { sitePaths } from '../file-table.ts';

const values = `# The values for Slipway's Helm chart. See docs/guides/deploy-on-kubernetes.md in the Slipway package.

image:
  # The registry and path to which you have pushed the images.
  registry: ""
service:
  # In a cloud, this address is usually public. See service.annotations and service.loadBalancerSourceRanges.
  type: LoadBalancer
`;

const marker =
  'This file marks the site as running on Kubernetes, so that commands do not look for its store here.\n';

/** Keeps the files that exist. */
export async function createKubernetesFiles(site: string): Promise<void> {
  const token = `${randomBytes(32).toString('hex')}\n`;
  const files = [
    { path: join(site, sitePaths.kubernetesMarker), text: marker, isPrivate: false },
    { path: join(site, sitePaths.helmValues), text: values, isPrivate: false },
    { path: join(site, sitePaths.dashboardToken), text: token, isPrivate: true },
  ];
  for (const file of files) if (!existsSync(file.path)) await writeAtomically(file, false);
}
