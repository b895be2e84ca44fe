// Builds a site's settings files. An existing file is edited, so it keeps every setting that `init` does not write.

import { basename, join } from 'node:path';
import { ignoredChoriaKeys } from '../../../services/provisioner/config.ts';
import { parseConfig } from '../../../shared/config/config-file.ts';
import { loadConfig } from '../../../shared/config/load.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { CommandError } from '../../command-error.ts';
import { sitePaths } from '../file-table.ts';
import { placeOf, type SiteLayout, siteFile, systemDirectory } from '../layout.ts';
import type { SiteNetwork } from '../network.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { settingsSchemas } from '../settings.ts';
import { type SettingChange, SettingsEditor, valueAt } from '../settings-editor.ts';
import { type Program, SettingsFile } from '../settings-file.ts';
import type { ExistingFile } from './existing-settings.ts';
import type { Preset } from './preset.ts';
import { agentYaml, discoveryYaml, provisionerYaml } from './templates.ts';

export interface SettingsPlan {
  /** An absolute path. */
  readonly site: string;
  readonly layout: SiteLayout;
  readonly runtime: Runtime;
  readonly network: SiteNetwork;
  readonly preset: Preset;
  /** True if no node can have enrolled with this site. */
  readonly isNew: boolean;
  /** Set if the site publishes its profiles. */
  readonly secretsDir: string | undefined;
}

export interface BuiltSettings {
  readonly path: string;
  readonly text: string;
  /** Undefined for a new file. */
  readonly changes: readonly SettingChange[] | undefined;
}

/** `init` writes these only into a new file, because they select the store. */
const storeSettings = ['site', 'data_dir'];

/** A site can have tokens from another key, as after a migration from Choria. */
const tokenSettings = ['jwt_verify_cert', 'jwt_signing_key', 'token_file'];

/** `init` does not write the key if the file has one of its settings, which the operator has chosen instead. */
const alternatives: Readonly<Record<string, readonly string[]>> = {
  token_file: ['token'],
  jwt_signing_key: ['jwt_signing_token'],
  'certificates.ca_cert': ['certificates.vault.url'],
  'certificates.ca_key': ['certificates.vault.url'],
  'features.ed25519': ['features.ed25519', 'features.jwt'],
};

/** A conversion returns these to their safe defaults. */
const guards = [
  'node_keys',
  'empty_store',
  'require_newer_commit',
  'keep_originals',
  'cert_allowed_names',
  'certificates.require_server_auth',
];

/** A conversion keeps the operator's duration, unless it is zero, which turns the guard off. */
const timedGuards = ['backup_within', 'reconnect_timeout', 'update_catch_up'];

/** @throws CommandError if an existing file would be invalid */
export function buildSettings(
  program: Program,
  existing: ExistingFile | undefined,
  plan: SettingsPlan,
): BuiltSettings {
  const path = siteFile(plan.site, sitePaths[program], plan.layout);
  const template = new SettingsEditor(templateOf(program, plan));
  const editor = existing?.editor ?? template;
  if (existing !== undefined) {
    for (const setting of template.names())
      if (!isKept(setting, editor, plan.preset)) editor.copy(setting, template);
    if (program === 'provisioner') removeObsolete(editor, plan);
    if (program === 'provisioner' && plan.preset.isConversion) resetGuards(editor);
  }
  const text = String(editor);
  if (existing === undefined) return { path, text, changes: undefined };
  assertValid(program, text, path, existing);
  return { path, text, changes: editor.changes };
}

function isKept(setting: string, { values }: SettingsEditor, { hasToken }: Preset): boolean {
  const has = (name: string) => valueAt(values, name) !== undefined;
  if (storeSettings.includes(setting) || alternatives[setting]?.some(has)) return true;
  // Without the unlimited token, the operator supplies the local agent's token.
  if (setting === 'jwt_file' && !hasToken)
    return has(setting) && !String(values.jwt_file).endsWith(sitePaths.token);
  // A trial's token is renewed with the site's own key.
  if (tokenSettings.includes(setting))
    return (
      !hasToken && has('jwt_verify_cert') && basename(String(values.jwt_verify_cert)) !== sitePaths.publicKey
    );
  // The stored secrets need the key in the file that the site has chosen.
  return setting === 'digest_key_file' && has(setting);
}

function removeObsolete(editor: SettingsEditor, { preset, runtime, secretsDir }: SettingsPlan): void {
  if (secretsDir !== undefined) editor.delete('profiles');
  if (preset.helper === 'removed') editor.delete('helper');
  // Only a site that is started by hand can write to its own directory.
  if (runtime !== 'manual' && editor.values.data_dir === 'data') editor.delete('data_dir');
}

function resetGuards(editor: SettingsEditor): void {
  const { values } = editor;
  for (const setting of guards) editor.delete(setting);
  for (const setting of timedGuards) if (/^0+[a-z]*$/.test(String(values[setting]))) editor.delete(setting);
  // The trial's server tokens go, unless the operator has kept them for Choria by writing features.jwt beside them.
  if (valueAt(values, 'features.jwt') === true) return;
  editor.delete('features.jwt');
  editor.delete('features.ed25519');
}

function templateOf(program: Program, plan: SettingsPlan): string {
  const text = flatTemplateOf(program, plan);
  if (plan.layout === 'flat') return text;
  const file = new SettingsFile(program, text, systemDirectory, 'flat');
  file.moveReferences('compose', (name) => placeOf(name, 'compose'));
  file.useContainer();
  // Unlike the other paths, this one is already relative to the container's directory.
  if (program === 'provisioner' && plan.secretsDir !== undefined)
    file.document.set('secrets_dir', plan.secretsDir);
  return String(file);
}

function flatTemplateOf(program: Program, plan: SettingsPlan): string {
  const { network, preset } = plan;
  if (program === 'discovery') return discoveryYaml(network, preset.name, plan.isNew);
  if (program === 'agent') return agentYaml(network, preset.hasToken);
  const helperDirectory = plan.layout === 'flat' ? plan.site : join(systemDirectory, 'provisioner');
  return provisionerYaml(network, preset.helper === 'starter' ? helperDirectory : undefined, {
    name: preset.name,
    dataDir: plan.runtime === 'manual' ? 'data' : undefined,
    secretsDir: plan.secretsDir,
    hasToken: preset.hasToken,
  });
}

/** Checks the settings, but not the files that they name, which `init` may be about to write. */
function assertValid(program: Program, text: string, path: string, { lineOf }: ExistingFile): void {
  try {
    loadConfig({
      schema: settingsSchemas[program],
      service: program,
      source: { file: path, env: {} },
      file: { ...parseConfig(text, path), lineOf },
      ignoredChoriaKeys: program === 'provisioner' ? ignoredChoriaKeys : [],
    });
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    const { message } = new ConfigError(path, cause.problems);
    throw new CommandError(
      `the settings that --force keeps would be invalid: ${message}\nNothing was changed. Correct or remove them, and repeat the command.`,
      { cause },
    );
  }
}
