// Converts a profile's settings to a helper reply whose strings are templates, and reads the files that it names.

import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { findSettingProblem } from '../../../../shared/agent/core/arguments.ts';
import { isMap } from '../../../../shared/json.ts';
import { maxFilesBytes } from '../../../../shared/model/node-files.ts';
import { ProfileError } from '../../model/profile.ts';
import { normalizeCell } from './column-types.ts';
import { columnName, columnProblem, type DataTable } from './data-table.ts';
import type { ProfileFiles } from './files.ts';
import type { Use } from './liquid/values.ts';
import { buildReply, type Profile, Source } from './profile-set.ts';
import { actions, type Content, type KeyPath, type Match, type ProfileSettings } from './schema.ts';
import type { Locate, Template } from './template.ts';
import type { TemplateLoader } from './template-loader.ts';
import { isSelectedByNode } from './warnings.ts';

export interface CompileContext {
  readonly files: ProfileFiles;
  readonly table: DataTable | undefined;
  readonly templates: TemplateLoader;
  /** Returns the file and line of a key path within the profile, or of a row of the text at that path. */
  readonly locate: (path: KeyPath, row?: number) => string;
  /** The content of each source, shared by all profiles. */
  readonly sources: Map<string, Source>;
}

/** The places that can take a secret. The others appear in logs and plans, or in files that every user can read. */
const secretPlaces =
  /^(?:files\.\d+\.(?:content|template)$|configuration\.(?!(?:main_)?collectives?$)|supplied_certificate\.key\.)/;

/** How the value of each key is used, and a valid value that stands in for its template when the profile is checked. */
const scalars = {
  path: ['path', 'path'],
  directory: ['path', 'directory'],
  bundle: ['path', 'bundle'],
  cert_file: ['path', 'cert'],
  key_file: ['path', 'key'],
  ca_file: ['path', 'ca'],
  key_type: ['name', 'p256'],
  usage: ['name', 'both'],
  ssldir: ['path', ''],
  mode: ['name', '0644'],
  owner: ['name', ''],
  group: ['name', ''],
  names: ['name', 'example.net'],
  lifetime: ['name', '1d'],
  retry_after: ['name', ''],
  ou: ['name', ''],
  exp: ['name', '0'],
  collectives: ['name', ''],
  pub_subjects: ['name', ''],
} as const satisfies Record<string, readonly [Use, string]>;

/** The same for the settings of a managed agent. Any word is valid for the other keys. */
const managedSamples: Readonly<Record<string, string>> = {
  paths: '/sample',
  version: '1.0.0',
  url: 'https://example.net/',
  sha256: '0'.repeat(64),
};

/** @throws ProfileError for the first problem that does not depend on a node */
export async function compileProfile(settings: ProfileSettings, context: CompileContext): Promise<Profile> {
  const compiler = new Compiler(settings, context);
  const fail = (path: KeyPath, message: string) => new ProfileError(`${context.locate(path)}: ${message}`);
  const match = typedMatch(settings.match, context);
  const [action, second] = actions.filter((each) => settings[each] !== undefined);
  if (second !== undefined) throw fail([second], `expected one of ${action} and ${second}, got both`);
  if (action !== 'defer' && action !== 'refuse' && settings.retry_after !== undefined)
    throw fail(['retry_after'], 'retry_after needs defer or refuse');
  if (action === undefined && settings.secrets && isSelectedByNode(match))
    throw fail(
      ['match'],
      `the profile ${settings.name} has secrets, but is selected only by facts or labels, and a node can report anything; also match identity, data, extensions or join`,
    );
  const reply = action === undefined ? await compiler.configuration() : compiler.action(action);
  const { hasReportedNames, secretUse, fixedBytes } = compiler;
  if (fixedBytes > maxFilesBytes)
    throw fail(['files'], `files: has ${fixedBytes} bytes of content; the limit is 16 MiB`);
  const profile = {
    settings: { ...settings, match },
    digest: hash('sha256', JSON.stringify([settings, compiler.fileDigests]), 'base64url'),
    reply,
    locate: context.locate,
    hasReportedNames,
    readsRows: compiler.readsRows,
    selectableSecrets: compiler.selectsSecretByIdentity ? [...compiler.namedSecrets] : [],
    secretUse,
  };
  const sample = buildReply(profile, (part) =>
    part instanceof Source ? '' : (compiler.samples.get(part) ?? part.literal ?? ''),
  ).reply;
  const { files, configuration, issueCertificate, upgrade } = sample;
  for (const key of configuration.keys()) {
    const problem = findSettingProblem(key, '');
    if (problem === undefined) continue;
    const place = `${context.locate(['configuration', key])}: configuration`;
    throw new ProfileError(`${place}: a setting's key is not valid`, { detail: `${place}: ${problem}` });
  }
  const isEmpty =
    files.length + configuration.size === 0 && !issueCertificate && !upgrade && !settings.upgrade;
  if (action === undefined && isEmpty)
    throw fail(
      [],
      `the profile ${settings.name} needs one of files, configuration, certificate, ssh_host_certificate, upgrade, ${actions.join(', ')}; a value of "no" or "false" turns a key off`,
    );
  return profile;
}

/** Gives the conditions on typed columns the form of their cells, so that `yes` matches TRUE. @throws ProfileError */
function typedMatch(match: Match, { table, locate }: CompileContext): Match {
  const conditions = Object.entries(match.data ?? {}).map(([key, globs]) => {
    const fail = (problem: string) =>
      new ProfileError(`${locate(['match', 'data', key])}: match.data.${key}: ${problem}`);
    const problem = columnProblem(columnName(key), table?.columns);
    if (problem !== undefined) throw fail(problem);
    const normalized = globs.map((glob) => {
      const text = /[*?[]/.test(glob) ? glob : normalizeCell(glob, table?.types.get(columnName(key)));
      if (typeof text !== 'string') throw fail(text.problem);
      return text;
    });
    return [key, normalized] as const;
  });
  return match.data ? { ...match, data: Object.fromEntries(conditions) } : match;
}

class Compiler {
  /** The text that stands in for a template when the profile is checked. */
  readonly samples = new Map<Template, string>();
  readonly secretUse = { files: new Set<number>(), standardFiles: false };
  readonly namedSecrets = new Set<string>();
  readonly fileDigests: string[] = [];
  selectsSecretByIdentity = false;
  hasReportedNames = false;
  readsRows = false;
  /** The size of the files that are the same for every node. */
  fixedBytes = 0;
  readonly #settings: ProfileSettings;
  readonly #context: CompileContext;

  constructor(settings: ProfileSettings, context: CompileContext) {
    this.#settings = settings;
    this.#context = context;
  }

  action(action: (typeof actions)[number]): object {
    const settings = this.#settings;
    const key = settings[action] === '' && settings.msg ? 'msg' : action;
    // A block scalar ends with a line break.
    const reason = settings[key]?.trim() || `the node's profile has ${action} set`;
    const { retry_after } = settings;
    return {
      [action]: true,
      msg: this.#template(reason, 'text', [key]),
      ...this.#scalars({ retry_after }, []),
    };
  }

  async configuration(): Promise<object> {
    const settings = this.#settings;
    const { certificate: tls, ssh_host_certificate: ssh, supplied_certificate: supplied = {} } = settings;
    const { ssldir, ...pem } = supplied;
    const { services, discovery, agent_release } = settings;
    const files = [];
    for (const [index, entry] of (settings.files ?? []).entries()) {
      // The allow_ keys concern only the checkout, and do not reach the node.
      const { content, template, source, allow_ignored, allow_conflict_markers, ...rest } = entry;
      const path = ['files', index];
      if (source !== undefined && rest.encoding !== undefined)
        throw new ProfileError(`${this.#context.locate(path)}: encoding does not apply to source`);
      const attributes = this.#scalars(rest, path);
      const compiled = await this.#content({ content, template, source }, path, 'base64');
      if (compiled instanceof Source) this.fixedBytes += compiled.bytes;
      else if (rest.encoding !== 'base64') {
        // Text needs no further check, which would be repeated for each profile that shares it.
        this.fixedBytes += Buffer.byteLength(compiled.literal ?? '');
        this.samples.set(compiled, '');
      }
      files.push({
        ...attributes,
        ...(rest.mode === undefined && this.secretUse.files.has(index) && { mode: '0600' }),
        ...(source !== undefined && { encoding: 'base64' }),
        content: compiled,
      });
    }
    const line = (text: string | undefined, ...path: string[]) => text && this.#template(text, 'line', path);
    return {
      msg: line(settings.msg?.trim(), 'msg'),
      upgrade: line(settings.upgrade, 'upgrade'),
      files,
      directories: settings.directories?.map((each, index) => this.#scalars(each, ['directories', index])),
      configuration: Object.fromEntries(
        Object.entries(settings.configuration ?? {}).map(([key, text]) => [
          key,
          line(text, 'configuration', key),
        ]),
      ),
      issue_certificate: {
        tls: tls && this.#scalars(tls, ['certificate']),
        certificates: settings.certificates?.map((each, index) =>
          this.#scalars(each, ['certificates', index]),
        ),
        ssh: typeof ssh === 'object' ? this.#scalars(ssh, ['ssh_host_certificate']) : ssh,
      },
      ...this.#scalars({ ssldir }, ['supplied_certificate']),
      ...(await this.#documents(pem, 'supplied_certificate')),
      server_claims: settings.server_claims && this.#scalars(settings.server_claims, ['server_claims']),
      action_policies: await this.#documents(settings.action_policies, 'action_policies'),
      opa_policies: await this.#documents(settings.opa_policies, 'opa_policies'),
      managed_agent:
        (services ?? discovery ?? agent_release) && this.#managed({ services, discovery, agent_release }, []),
    };
  }

  /** Compiles every string in the settings for a managed agent. */
  #managed(value: unknown, path: KeyPath): unknown {
    if (Array.isArray(value)) return value.map((item, index) => this.#managed(item, [...path, index]));
    if (isMap(value))
      return Object.fromEntries(
        Object.entries(value).map(([key, inner]) => [key, this.#managed(inner, [...path, key])]),
      );
    if (typeof value !== 'string') return value;
    const key = path.findLast((part) => typeof part === 'string') ?? '';
    const template = this.#template(value, key === 'paths' ? 'path' : 'command', path);
    if (template.reads('facts', 'labels'))
      throw new ProfileError(
        `${this.#context.locate(path)}: ${path[0]} cannot use facts or labels, because a node can report anything; use match, data or vars`,
      );
    template.hideLabels();
    if (template.literal === undefined) this.samples.set(template, managedSamples[key] ?? 'sample');
    return template;
  }

  /** Compiles the keys that are listed in `scalars`, and copies the others. */
  #scalars(values: object, path: KeyPath): object {
    const compile = (key: string, value: unknown, at: KeyPath): unknown => {
      if (Array.isArray(value)) return value.map((item, index) => compile(key, item, [...at, index]));
      if (typeof value !== 'string' || !(key in scalars)) return value;
      const [use, sample] = scalars[key as keyof typeof scalars];
      const template = this.#template(value, use, at);
      // Sample paths must differ from each other.
      if (template.literal === undefined)
        this.samples.set(template, use === 'path' ? `\u2026${sample}${this.samples.size}` : sample);
      if (key === 'names' && template.reads('facts', 'labels')) this.hasReportedNames = true;
      return template;
    };
    return Object.fromEntries(
      Object.entries(values).map(([key, value]) => [key, compile(key, value, [...path, key])]),
    );
  }

  async #documents(
    documents: Readonly<Record<string, Content | undefined>> | undefined,
    key: string,
  ): Promise<object> {
    const entries = [];
    for (const [name, content = {}] of Object.entries(documents ?? {}))
      entries.push([name, await this.#content(content, [key, name], 'utf8')]);
    return Object.fromEntries(entries);
  }

  /** @param encoding the form in which a source is sent */
  async #content(
    { content = '', template, source }: Content,
    path: KeyPath,
    encoding: 'utf8' | 'base64',
  ): Promise<Template | Source> {
    const name = template ?? source;
    if (name === undefined) return this.#template(content, 'text', [...path, 'content']);
    const { files, locate, sources } = this.#context;
    const kind = template === undefined ? 'source' : 'template';
    const at = [...path, kind];
    const fail = (cause: unknown): never => {
      throw cause instanceof ProfileError
        ? new ProfileError(`${locate(at)}: ${cause.message}`, { cause })
        : cause;
    };
    this.fileDigests.push(await files.digestOf(name, kind).catch(fail));
    if (template !== undefined)
      return this.#template(
        await files.readText(name, 'template').catch(fail),
        'text',
        at,
        (row) => `${name}, line ${row}`,
      );
    const bytes = await files.read(name, 'source').catch(fail);
    if (encoding === 'utf8' && !isUtf8(bytes)) fail(new ProfileError(`${name} is not valid UTF-8`));
    const key = `${encoding} ${name}`;
    return sources.getOrInsertComputed(key, () => new Source(bytes, encoding));
  }

  #template(
    text: string,
    use: Use,
    path: KeyPath,
    locate: Locate = (row) => this.#context.locate(path, row),
  ): Template {
    const template = this.#context.templates.load(text, use, locate, this.#settings);
    this.readsRows ||= template.reads('rows');
    if (!template.reads('secrets')) return template;
    if (!secretPlaces.test(path.join('.')))
      throw new ProfileError(
        `${this.#context.locate(path)}: a secret would not stay private here; use it in a file's content, a setting or supplied_certificate.key`,
      );
    for (const name of template.secretNames) this.namedSecrets.add(name);
    this.selectsSecretByIdentity ||= template.selectsSecretByIdentity;
    if (path[0] === 'files') this.secretUse.files.add(Number(path[1]));
    else this.secretUse.standardFiles = true;
    return template;
  }
}
