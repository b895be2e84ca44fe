// An operator's machine: a shell with slipway, helm and kubectl, and a namespace on the test's API server.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { helperScript } from '../../../cli/site/create/templates.ts';
import { type SlipwayResult, slipway, testFolder } from '../../support/fakes/fake-terminal.ts';
import type { ApiServer } from '../../support/kubernetes/api-server.ts';
import { block } from '../guide.ts';

/** The site's host. A loopback address of its own leaves the default ports of 127.0.0.1 free. */
export const siteHost = '127.0.74.10';

export const applySecrets = 'slipway kubernetes secrets | kubectl apply --server-side -f -';

/** Returns the guide's shell block that contains the text. */
export function guide(text: string): string {
  return block('deploy-on-kubernetes', text).replace('provisioner.example.net', siteHost);
}

export class Workstation {
  readonly home: string = testFolder();
  readonly site: string = join(this.home, 'site');
  readonly #env: NodeJS.ProcessEnv;

  constructor(server: ApiServer) {
    const kubeconfig = `${server.kubeconfig}.${randomBytes(4).toString('hex')}`;
    copyFileSync(server.kubeconfig, kubeconfig);
    this.#env = {
      ...server.env,
      KUBECONFIG: kubeconfig,
      DOCKER_HOST: process.env.DOCKER_HOST,
      XDG_CONFIG_HOME: this.home,
      CHART: join(projectRoot(), 'deploy/helm'),
      PROJECT: projectRoot(),
    };
  }

  /** Returns the script's standard output. @throws Error with its standard error if it fails */
  async run(script: string, cwd: string = this.site): Promise<string> {
    const prelude = `exec </dev/null
      slipway() { node "$PROJECT/dist/cli/main.js" "$@"; }`;
    const args = ['--norc', '-eo', 'pipefail', '-c', `${prelude}\n${script}`];
    const { stdout } = await promisify(execFile)('bash', args, { cwd, env: this.#env, maxBuffer: 2 ** 26 });
    return stdout;
  }

  /** Runs a command in this process, which is quicker than the shell. */
  slipway(...args: string[]): Promise<SlipwayResult> {
    return slipway(args, { env: { XDG_CONFIG_HOME: this.home }, now: new Date() });
  }

  /** Selects a new, empty namespace. */
  async useNewNamespace(): Promise<void> {
    const name = `site-${randomBytes(4).toString('hex')}`;
    await this.run(
      `kubectl create namespace ${name}; kubectl config set-context --current --namespace ${name}`,
      this.home,
    );
  }

  /** Creates a site and its namespace. */
  async createSite(values: object, hasHelper = false): Promise<void> {
    const [init = ''] = guide('slipway init').split('\n');
    // Unlike the guide's host, a loopback address would make a trial.
    await this.run(`${init} --production`, this.home);
    if (hasHelper) {
      this.write('helper.sh', helperScript);
      await this.run('chmod +x helper.sh; echo "helper: $PWD/helper.sh" >>provisioner.yaml');
    }
    await this.useNewNamespace();
    this.write('helm-values.yaml', JSON.stringify(values));
  }

  /** Writes a file of the site. */
  write(name: string, text: string): void {
    mkdirSync(dirname(join(this.site, name)), { recursive: true });
    writeFileSync(join(this.site, name), text);
  }

  /** Lists the namespace's objects of these kinds. */
  async list<Item>(kinds: string): Promise<Item[]> {
    return JSON.parse(await this.run(`kubectl get ${kinds} -o json`, this.home)).items;
  }
}
