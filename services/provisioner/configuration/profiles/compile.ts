// Converts a profile's settings to a helper reply whose strings are templates, and reads the files that it names.

import { isUtf8 } from 'node:buffer';
import { findSettingProblem } from '../../../../shared/agent/core/arguments.js';
import { ProfileError } from '../../model/profile.js';
import { columnName } from './data-table.js';
import type { ProfileFiles } from './files.js';
import { buildReply, type Profile } from './profile-set.js';
import type { Content, ProfileSettings } from './schema.js';
import { columnProblem, Template, type Use } from './template.js';

export type KeyPath = readonly (string | number)[];

export interface CompileContext {
  readonly files: ProfileFiles;
  /** Those of the data file; undefined if there is none. */
  readonly columns: readonly string[] | undefined;
  /** Returns the file and line of a key path within the profile, or of a row of the text at that path. */
  readonly locate: (path: KeyPath, row?: number) => string;
  /** The compiled content of each file, shared by all profiles. */
  readonly cache: Map<string, Template | string>;
}

/** The keys that end a run without a configuration. */
const actions = ['refuse', 'defer', 'shutdown'] as const;

/** How the value of each key is used, and a valid value that stands in for its template when the profile is checked. */
const scalars = {
  path: ['path', 'path'],
  directory: ['path', 'directory'],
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

/** @throws ProfileError for the first problem that does not depend on a node */
export async function compileProfile(settings: ProfileSettings, context: CompileContext): Promise<Profile> {
  const compiler = new Compiler(context);
  const fail = (path: KeyPath, message: string) => new ProfileError(`${context.locate(path)}: ${message}`);
  for (const key of Object.keys(settings.match.data ?? {})) {
    const problem = columnProblem(columnName(key), context.columns);
    if (problem !== undefined) throw fail(['match', 'data', key], `match.data.${key}: ${problem}`);
  }
  const [action, second] = actions.filter((each) => settings[each] !== undefined);
  if (second !== undefined) throw fail([second], `expected one of ${action} and ${second}, got both`);
  if (action !== 'defer' && action !== 'refuse' && settings.retry_after !== undefined)
    throw fail(['retry_after'], 'retry_after needs defer or refuse');
  const reply =
    action === undefined ? await compiler.configuration(settings) : compiler.action(settings, action);
  const profile = { settings, reply, locate: context.locate, hasReportedNames: compiler.hasReportedNames };
  const sample = buildReply(
    profile,
    (template) => template.literal ?? compiler.samples.get(template) ?? '',
  ).reply;
  const { files, configuration, issueCertificate, upgrade } = sample;
  for (const key of configuration.keys()) {
    const problem = findSettingProblem(key, '');
    if (problem !== undefined) throw fail(['configuration', key], `configuration: ${problem}`);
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

class Compiler {
  readonly samples = new Map<Template, string>();
  hasReportedNames = false;
  readonly #context: CompileContext;

  constructor(context: CompileContext) {
    this.#context = context;
  }

  action(settings: ProfileSettings, action: (typeof actions)[number]): object {
    const key = settings[action] === '' && settings.msg ? 'msg' : action;
    // A block scalar ends with a line break.
    const reason = settings[key]?.trim() || `the node's profile has ${action} set`;
    const { retry_after } = settings;
    return {
      [action]: true,
      msg: this.#inline(reason, 'text', [key]),
      ...this.#scalars({ retry_after }, []),
    };
  }

  async configuration(settings: ProfileSettings): Promise<object> {
    const { certificate: tls, ssh_host_certificate: ssh, supplied_certificate: supplied = {} } = settings;
    const { ssldir, ...pem } = supplied;
    const files = [];
    for (const [index, { content, template, source, ...rest }] of (settings.files ?? []).entries()) {
      const path = ['files', index];
      if (source !== undefined && rest.encoding !== undefined)
        throw new ProfileError(`${this.#context.locate(path)}: encoding does not apply to source`);
      files.push({
        ...this.#scalars(rest, path),
        ...(source !== undefined && { encoding: 'base64' }),
        content: await this.#content({ content, template, source }, path, 'base64'),
      });
    }
    const line = (text: string | undefined, ...path: string[]) => text && this.#inline(text, 'line', path);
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
        ssh: typeof ssh === 'object' ? this.#scalars(ssh, ['ssh_host_certificate']) : ssh,
      },
      ...this.#scalars({ ssldir }, ['supplied_certificate']),
      ...(await this.#documents(pem, 'supplied_certificate')),
      server_claims: settings.server_claims && this.#scalars(settings.server_claims, ['server_claims']),
      action_policies: await this.#documents(settings.action_policies, 'action_policies'),
      opa_policies: await this.#documents(settings.opa_policies, 'opa_policies'),
    };
  }

  /** Compiles the keys that are listed in `scalars`, and copies the others. */
  #scalars(values: object, path: KeyPath): object {
    const compile = (key: string, value: unknown, at: KeyPath): unknown => {
      if (Array.isArray(value)) return value.map((item, index) => compile(key, item, [...at, index]));
      if (typeof value !== 'string' || !(key in scalars)) return value;
      const [use, sample] = scalars[key as keyof typeof scalars];
      const template = this.#inline(value, use, at);
      // Sample paths must differ from each other.
      this.samples.set(template, use === 'path' ? `\u2026${sample}${this.samples.size}` : sample);
      if (key === 'names' && template.variables.some((name) => name === 'facts' || name === 'labels'))
        this.hasReportedNames = true;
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
  ): Promise<Template | string> {
    const name = template ?? source;
    if (name === undefined) return this.#inline(content, 'text', [...path, 'content']);
    const { files, columns, locate, cache } = this.#context;
    const kind = template === undefined ? 'source' : 'template';
    const key = `${kind} ${encoding} ${name}`;
    const known = cache.get(key);
    if (known !== undefined) return known;
    const readSource = async () => {
      const bytes = await files.read(name, kind);
      if (encoding === 'utf8' && !isUtf8(bytes)) throw new ProfileError(`${name} is not valid UTF-8`);
      return bytes.toString(encoding);
    };
    const text = await (kind === 'source' ? readSource() : files.readText(name, kind)).catch(
      (cause: unknown) => {
        if (!(cause instanceof ProfileError)) throw cause;
        throw new ProfileError(`${locate([...path, kind])}: ${cause.message}`, { cause });
      },
    );
    const compiled =
      kind === 'source' ? text : new Template(text, 'text', (row) => `${name}, line ${row}`, columns);
    cache.set(key, compiled);
    return compiled;
  }

  #inline(text: string, use: Use, path: KeyPath): Template {
    const { locate, columns } = this.#context;
    return new Template(text, use, (row) => locate(path, row), columns);
  }
}
