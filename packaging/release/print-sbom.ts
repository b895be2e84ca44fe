// Prints the release's bill of materials in CycloneDX format: the npm packages that ship, and the agent's Node.js and libatomic.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { pinnedLibatomic } from '../agent/libatomic.ts';
import { pinnedNode } from '../agent/pinned-node.ts';
import { dashboardPackages } from '../build/dashboard-packages.ts';

interface Component {
  readonly 'bom-ref': string;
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

interface LockFile {
  readonly packages: Readonly<Record<string, { readonly version: string; readonly dev?: true }>>;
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

/**
 * Returns `NAME@VERSION` for each package that ships. npm's own mark is unreliable: if a tool and the product each have
 * a copy of one version, npm describes only the first copy.
 */
function shippedPackages(): Set<string> {
  const lockFile: LockFile = JSON.parse(readFileSync('package-lock.json', 'utf8'));
  const shipped = new Set<string>();
  for (const [path, { version, dev }] of Object.entries(lockFile.packages)) {
    const name = path.replace(/^.*node_modules\//, '');
    if (!dev || dashboardPackages.includes(name)) shipped.add(`${name}@${version}`);
  }
  return shipped;
}

function packageComponents({ components }: Sbom): Component[] {
  const shipped = shippedPackages();
  const packages = components.filter((component) => shipped.has(referenceOf(component)));
  // Scanners can skip a component whose scope or properties mark it as a development dependency.
  return packages.map((component) => ({ ...component, scope: 'required', properties: [] }));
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

function libatomicComponent(architecture: string, sha256: string): Component {
  const { version } = pinnedLibatomic;
  return {
    'bom-ref': `libatomic-${architecture}@${version}`,
    type: 'library',
    name: 'libatomic',
    version,
    description: `The library that Node.js needs in the agent packages for ${architecture}`,
    purl: `pkg:deb/debian/libatomic1-${architecture}-cross@${version}?arch=all`,
    hashes: [{ alg: 'SHA-256', content: sha256 }],
    licenses: [{ expression: 'GPL-3.0-or-later WITH GCC-exception-3.1' }],
  };
}

function referenceOf(component: Component): string {
  return component['bom-ref'];
}

function releaseSbom(sbom: Sbom): Sbom {
  const runtimes = [
    ...Object.entries(pinnedNode.sha256).map((entry) => nodeComponent(...entry)),
    ...Object.entries(pinnedLibatomic.sha256).map((entry) => libatomicComponent(...entry)),
  ];
  const components = [...packageComponents(sbom), ...runtimes];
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
