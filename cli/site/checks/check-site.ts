// Checks that a backup's files and store give a working site. `backup` and `restore --dry-run` both run these checks.
//
// A fault is anything that would keep a service from starting or from serving its nodes: invalid settings, a missing file
// that they name, a store, revision or secret that does not load, a key that does not match, or an expired certificate of
// a service or a CA. The rest only causes a warning: a missing discovery.yaml, a site that publishes but has no revision, a
// secrets_dir outside the site, a credential that expires soon, and an expired operator's certificate or token. The site
// CA's key, the operators' keys, provisioning.jwt and cloud-init.yaml may be absent. The checks run no helper.

import { existsSync } from 'node:fs';
import { loadDiscoveryConfig } from '../../../services/discovery/config.ts';
import { loadSettingsOnly } from '../../../services/provisioner/config.ts';
import type {
  Findings,
  InspectionContext,
  Settings,
} from '../../../services/provisioner/offline/inspect-site.ts';
import type { Progress } from '../../../services/provisioner/offline/restore.ts';
import { type Clock, systemClock } from '../../../shared/async/clock.ts';
import type { ConfigSource } from '../../../shared/config/load.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import type { Terminal } from '../../terminal.ts';
import { type Service, sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { checkDiscoveryFiles } from './check-discovery.ts';
import { checkKeys } from './check-keys.ts';

/** The files of a backup, as the checks open them. */
export interface SiteView {
  readonly site: string;
  /** Every path that leads outside the backup gets this prefix, under which no such file exists. */
  readonly root: string;
  /** Converts a path as the services name it. */
  readonly hostPathOf: (path: string) => string;
}

/** A reason why the backup would not give a working site. */
export interface Fault {
  /** Names each file by its path in the original site. */
  readonly message: string;
  /** True if the cause is a file that the site keeps outside its backup. */
  readonly isOutside: boolean;
  /** Set if this service's settings file is the cause, so that environment variables could make up for it. */
  readonly settingsOf: Service | undefined;
}

export interface CheckResult<Facts> {
  /** Undefined if the provisioner's settings are invalid. */
  readonly provisioner: Facts | undefined;
  readonly faults: readonly Fault[];
  readonly warnings: readonly string[];
}

interface Check extends SiteView {
  readonly env: Terminal['env'];
  readonly findings: Findings;
}

/**
 * Reads the view's files, and neither writes a file nor contacts a service.
 *
 * @param inspect runs `inspectSite` on the backup's store
 */
export async function checkSite<Facts>(
  view: SiteView,
  terminal: Pick<Terminal, 'env' | 'now'>,
  progress: Progress,
  inspect: (settings: Settings, context: InspectionContext) => Promise<Facts>,
): Promise<CheckResult<Facts>> {
  const { root, site, hostPathOf } = view;
  const faults = new Map<string, Fault>();
  const warnings = new Set<string>();
  const findings: Findings = {
    fail: (problem, settingsOf) => {
      const message = problem.replaceAll(root, '');
      const isOutside = problem.replaceAll(`${site}/`, '').includes(`${root}/`);
      faults.set(message, { message, isOutside, settingsOf });
    },
    warn: (warning) => warnings.add(warning.replaceAll(root, '')),
  };
  const clock: Clock = { ...systemClock, now: () => terminal.now().getTime() };
  // Any other variable could override a setting.
  const check: Check = { ...view, env: { HOME: terminal.env.HOME }, findings };
  const settings = loadSettings(check, 'provisioner', loadSettingsOnly);
  if (settings !== undefined) checkHelper(check, settings);
  const context = { directory: site, hostPathOf, clock, progress, ...findings };
  const provisioner = settings && (await inspect(settings, context));
  await checkDiscovery(check, clock);
  await checkKeys(site, clock.now(), findings);
  return { provisioner, faults: [...faults.values()], warnings: [...warnings] };
}

/** Returns undefined, and reports the faults, if the settings are invalid. */
function loadSettings<T>(check: Check, service: Service, load: (source: ConfigSource) => T): T | undefined {
  const { site, env, hostPathOf, findings } = check;
  try {
    return load({ file: siteFile(site, sitePaths[service]), env, hostPathOf });
  } catch (error) {
    for (const problem of problemsOf(service, error)) findings.fail(problem, service);
    return undefined;
  }
}

function checkHelper({ site, hostPathOf, findings }: Check, { helper }: Settings): void {
  const program = helper?.[0] ?? '';
  const path = hostPathOf(program);
  if (program.startsWith('/') && isWithin(path, site) && !existsSync(path))
    findings.fail(`helper: ${path} does not exist`);
}

async function checkDiscovery(check: Check, clock: Clock): Promise<void> {
  const { site, findings } = check;
  if (!existsSync(siteFile(site, sitePaths.discovery))) {
    findings.warn(`the backup has no ${sitePaths.discovery}, so discovery was not checked`);
    return;
  }
  const loaded = loadSettings(check, 'discovery', loadDiscoveryConfig);
  if (loaded === undefined) return;
  try {
    await checkDiscoveryFiles(loaded.config, clock, findings.warn);
  } catch (error) {
    for (const problem of problemsOf('discovery', error)) findings.fail(problem);
  }
}

/** @throws the error unless it is a ConfigError */
function problemsOf(service: Service, error: unknown): string[] {
  if (!(error instanceof ConfigError)) throw error;
  return error.problems.map(({ path, message }) =>
    [sitePaths[service], path, message].filter(Boolean).join(': '),
  );
}
