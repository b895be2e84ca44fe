// Prints the release's bill of materials in CycloneDX format: the npm packages that ship, and the agent's Node.js.

import { execFileSync } from 'node:child_process';
import { pinnedNode } from '../agent/pinned-node.js';
import { dashboardPackages } from '../dashboard-packages.js';

interface Component {
  readonly 'bom-ref': string;
  readonly name: string;
  readonly properties?: readonly { readonly name: string }[];
  readonly [field: string]: unknown;
}

interface Dependency {
  readonly ref: string;
  readonly dependsOn: readonly string[];
}

interface Sbom {
  readonly metadata: { readonly component: Component };
  readonly components: readonly Component[];
  readonly dependencies: readonly Dependency[];
}

/** Lists the whole lock file, because `--omit dev` also drops the packages that both the product and a tool need. */
function lockFileSbom(): Sbom {
  const args = [
    'sbom',
    '--sbom-format=cyclonedx',
    '--package-lock-only',
    '--include=dev',
    '--include=optional',
  ];
  return JSON.parse(execFileSync('npm', args, { encoding: 'utf8', maxBuffer: 64 * 2 ** 20 }));
}

/** Returns the component as it ships, or nothing if only the build or the tests use it. */
function ifShipped(component: Component): Component[] {
  // Scanners can skip a component that is marked as a development dependency.
  if (dashboardPackages.includes(component.name))
    return [{ ...component, scope: 'required', properties: [] }];
  const isDevelopment = component.properties?.some(({ name }) => name === 'cdx:npm:package:development');
  return isDevelopment ? [] : [component];
}

function nodeComponent(architecture: string, sha256: string): Component {
  const { version } = pinnedNode;
  return {
    'bom-ref': `node-${architecture}@${version}`,
    type: 'platform',
    name: 'node',
    version,
    description: `The Node.js binary in the agent packages for ${architecture}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    hashes: [{ alg: 'SHA-256', content: sha256 }],
    licenses: [{ license: { id: 'MIT' } }],
  };
}

function referenceOf(component: Component): string {
  return component['bom-ref'];
}

function releaseSbom(sbom: Sbom): Sbom {
  const runtimes = Object.entries(pinnedNode.sha256).map((entry) => nodeComponent(...entry));
  const components = [...sbom.components.flatMap(ifShipped), ...runtimes];
  const product = referenceOf(sbom.metadata.component);
  const shipped = new Set([product, ...components.map(referenceOf)]);
  const dependencies = sbom.dependencies
    .filter(({ ref }) => shipped.has(ref))
    .map(({ ref, dependsOn }) => {
      const packages = dependsOn.filter((each) => shipped.has(each));
      const added = ref === product ? runtimes.map(referenceOf) : [];
      return { ref, dependsOn: [...packages, ...added] };
    });
  return { ...sbom, components, dependencies };
}

process.stdout.write(`${JSON.stringify(releaseSbom(lockFileSbom()), undefined, 2)}\n`);
