// Runs Helm and kubectl against a real API server, which starts no pods.

import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { type ApiServer, hasKubernetes, startApiServer } from '../../support/kubernetes/api-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { probeKinds, type Secret, type Workload } from './objects.ts';
import { applySecrets, guide, Workstation } from './workstation.ts';

const upgrade = 'helm upgrade --install slipway "$CHART" -f helm-values.yaml';

test("the chart and its guide have the package's version", () => {
  const chart = parse(readFileSync(join(projectRoot(), 'deploy/helm/Chart.yaml'), 'utf8'));
  expect(chart).toMatchObject({ version: productVersion(), appVersion: productVersion() });
  expect(guide('docker push')).toContain(`:${productVersion()}\n`);
});

test.skipIf(!hasKubernetes)('a parent chart can switch the chart on and off, and pass global values', () => {
  const parent = temporaryDirectory();
  cpSync(join(projectRoot(), 'deploy/helm'), join(parent, 'charts/slipway'), { recursive: true });
  const dependencies = [{ name: 'slipway', version: productVersion(), condition: 'slipway.enabled' }];
  const chart = { apiVersion: 'v2', name: 'platform', version: '1.0.0', dependencies };
  writeFileSync(join(parent, 'Chart.yaml'), JSON.stringify(chart));
  const render = (isEnabled: boolean) =>
    execFileSync(
      'helm',
      ['template', 'prod', parent, '--set', `slipway.enabled=${isEnabled},global.team=ops`],
      {
        encoding: 'utf8',
      },
    );
  expect(render(true)).toContain('slipway-provisioner');
  expect(render(false).trim()).toBe('');
});

/** Submits each workload's pod, because the policy rejects only pods. Also checks that their Secrets exist. */
async function expectAdmitted(operator: Workstation, change: object = {}): Promise<Workload[]> {
  const workloads = await operator.list<Workload>('deployments,statefulsets');
  const secrets = (await operator.list<Secret>('secrets')).map(({ metadata }) => metadata.name);
  const items = workloads.map(({ metadata: { name }, spec: { template } }) => {
    const volumes: object[] = [...template.spec.volumes];
    if (!template.spec.volumes.some((each) => each.name === 'data'))
      volumes.push({ name: 'data', persistentVolumeClaim: { claimName: 'data' } });
    expect(template.spec).toMatchObject({ automountServiceAccountToken: false, enableServiceLinks: false });
    for (const { secret } of template.spec.volumes) if (secret) expect(secrets).toContain(secret.secretName);
    return {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name },
      spec: { ...template.spec, volumes, ...change },
    };
  });
  operator.write('pods.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await operator.run('kubectl create --dry-run=server -f pods.json');
  return workloads;
}

describe.skipIf(!hasKubernetes)('the chart on an API server', () => {
  let server: ApiServer;
  beforeAll(async () => {
    server = await startApiServer();
    return server.stop;
  });

  async function restrictedSite(values: object): Promise<Workstation> {
    const operator = new Workstation(server);
    await operator.createSite(values);
    await operator.run(`kubectl create serviceaccount default
      kubectl label namespace --all pod-security.kubernetes.io/enforce=restricted`);
    return operator;
  }

  test('is installed, upgraded and removed under the restricted policy, and keeps its data', async () => {
    const operator = await restrictedSite({ provisioner: { secretDirectories: ['Wire_Guard'] } });
    await operator.run('helm lint --strict "$CHART"');
    expect(await operator.run(upgrade)).toContain('the Secret slipway-provisioner is missing');
    await operator.run(applySecrets);
    expect(await expectAdmitted(operator)).toHaveLength(2);
    await expect(expectAdmitted(operator, { securityContext: {} })).rejects.toThrow('violates PodSecurity');

    const changes = 'dashboard.enabled=true,image.registry=example.net:5000/ops,discovery.replicas=2';
    expect(await operator.run(`${upgrade} --set ${changes}`)).not.toContain('missing');
    const workloads = await expectAdmitted(operator);
    const containers = workloads.map(({ spec }) => spec.template.spec.containers[0]);
    expect(containers.map(({ image }) => image)).toEqual(
      ['cli', 'discovery', 'provisioner'].map(
        (name) => `example.net:5000/ops/slipway-${name}:${productVersion()}`,
      ),
    );
    for (const container of containers) for (const kind of probeKinds) expect(container).toHaveProperty(kind);
    expect(workloads.at(-1)?.spec).toMatchObject({
      volumeClaimTemplates: [{ metadata: { name: 'data' } }],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Retain', whenScaled: 'Retain' },
    });
    await operator.run(`${upgrade} --set restore=true`);
    expect(await expectAdmitted(operator)).toMatchObject([
      { spec: { replicas: 0 } },
      { spec: { replicas: 1 } },
    ]);
    await expect(operator.run(`${upgrade} --set postgres.secret=db`)).rejects.toThrow(/Forbidden|immutable/);

    await operator.run('helm uninstall slipway');
    expect(await operator.list('deployments,statefulsets,services')).toEqual([]);
    expect(await operator.list('secrets')).toHaveLength(5);
  });

  test('runs several members under the longest name, beside another release', {
    tags: 'extended',
  }, async () => {
    const operator = await restrictedSite({
      postgres: { secret: 'db' },
      provisioner: {
        replicas: 3,
        nodeSelector: { disk: 'ssd' },
        podAnnotations: { team: 'ops' },
        podLabels: { team: 'ops' },
        terminationGracePeriodSeconds: 90,
      },
      podSecurityContext: { runAsUser: 1_000_680_000, runAsGroup: null },
      image: { pullSecrets: ['registry'] },
      service: {
        type: 'LoadBalancer',
        loadBalancerClass: 'example.net/lb',
        loadBalancerSourceRanges: ['192.0.2.0/24'],
      },
      listenHost: '::',
    });
    await operator.run(`kubectl create secret generic db --from-literal=url=postgres://db/slipway
      for name in no ${'x'.repeat(40)}; do
        slipway kubernetes secrets --release $name | kubectl apply --server-side -f -
        helm install $name "$CHART" -f helm-values.yaml
      done`);
    expect((await expectAdmitted(operator)).map(({ spec }) => spec.replicas)).toEqual([1, 1, 3, 3]);
    expect(await operator.list('poddisruptionbudgets')).toHaveLength(2);
  });

  test('accepts Secrets near the limit, and drops the files that the site has lost', {
    tags: 'extended',
  }, async () => {
    const operator = await restrictedSite({ provisioner: { secretDirectories: ['nodes'] } });
    operator.write('secrets/large', 'x'.repeat(1_048_000));
    for (const name of ['no', '1_0', 'nodes/web-1']) operator.write(`secrets/${name}`, 'value');
    const appliedKeys = async () => {
      await operator.run(applySecrets);
      const secrets = await operator.list<Secret>('secrets');
      return secrets
        .filter(({ metadata }) => metadata.name.includes('-secrets'))
        .map(({ data = {} }) => Object.keys(data));
    };
    expect(await appliedKeys()).toEqual([['1_0', 'large', 'no'], ['web-1']]);
    for (const name of ['large', 'nodes']) rmSync(join(operator.site, 'secrets', name), { recursive: true });
    expect(await appliedKeys()).toEqual([['1_0', 'no'], []]);
  });

  test.each([
    ['slipway --set provisioner.replicas=2', 'needs postgres.secret'],
    ['slipway --set provisioner.replica=2', 'schema'],
    ['slipway --set postgres.secret=postgres://db/slipway', 'schema'],
    ['slipway --set podSecurityContext.runAsUser=0', 'schema'],
    ['slipway --set dashboard.publicUrl=http://ops.example.net/', 'schema'],
    ['slipway --set "provisioner.secretDirectories={../provisioner}"', 'schema'],
    ['a.b', "the release's name"],
  ])('refuses %s', async (args, message) => {
    const operator = new Workstation(server);
    await expect(operator.run(`helm template ${args} "$CHART"`, operator.home)).rejects.toThrow(message);
  });
});
