// Edits a site's settings file for another directory or layout, and keeps its comments.

import { dirname, isAbsolute, join, relative } from 'node:path';
import { type Document, isScalar, parseDocument } from 'yaml';
import * as z from 'zod';
import { discoverySchema } from '../../services/discovery/config.ts';
import { provisionerSchema } from '../../services/provisioner/config.ts';
import { path } from '../../shared/config/fields.ts';
import { resolvePaths } from '../../shared/config/paths.ts';
import { quoteWord, splitWords } from '../../shared/process/shell-words.ts';
import { CommandError } from '../command-error.ts';
import { sitePaths } from './file-table.ts';
import { placeOf, type SiteLayout } from './layout.ts';
import { ports } from './network.ts';

const schemas = {
  discovery: discoverySchema,
  provisioner: provisionerSchema,
  agent: z.object({ jwt_file: path(), ca: path() }),
};

export type Program = keyof typeof schemas;

export class SettingsFile {
  readonly document: Document;
  /** The settings that name a file inside the site, with its path relative to the site. */
  readonly #references: { readonly setting: readonly string[]; readonly file: string }[] = [];
  readonly #program: Program;

  /**
   * @param root the site's absolute path, as its services see it
   * @throws CommandError if the text is not valid YAML
   */
  constructor(program: Program, text: string, root: string, layout: SiteLayout) {
    this.#program = program;
    this.document = parseDocument(text, { merge: true });
    const [error] = this.document.errors;
    if (error)
      throw new CommandError(`${sitePaths[program]} is not valid YAML at line ${error.linePos?.[0].line}`);
    const visit = (value: unknown, setting: readonly string[]): void => {
      if (typeof value === 'object')
        for (const [key, inner] of Object.entries(value ?? {})) visit(inner, [...setting, key]);
      if (typeof value !== 'string' || !isAbsolute(value) || setting[0] === 'helper') return;
      const file = relative(root, value);
      if (file.split('/')[0] !== '..') this.#references.push({ setting, file });
    };
    const folder = join(root, this.#folderIn(layout));
    visit(resolvePaths(this.document.toJS(), schemas[program], { folder, env: {}, warn: () => {} }), []);
  }

  /** Points each reference at its file's new path, which `place` returns relative to the site. */
  moveReferences(layout: SiteLayout, place: (file: string) => string): void {
    for (const { setting, file } of this.#references) {
      const node = this.document.getIn(setting, true);
      if (isScalar(node)) node.value = relative(this.#folderIn(layout), place(file)) || '.';
    }
  }

  /** Replaces each word of the helper's command, if there is one. */
  moveHelper(newPathOf: (word: string) => string): void {
    const command = this.document.get('helper');
    if (typeof command !== 'string') return;
    this.document.set('helper', splitWords(command).map(newPathOf).map(quoteWord).join(' '));
  }

  /** Sets the addresses for a container. The compose file decides the addresses on the host. */
  useContainer(): void {
    const [program, { document }] = [this.#program, this];
    if (program === 'agent') return;
    document.set('listen', `0.0.0.0:${ports[program]}`);
    document.set('monitor_host', '0.0.0.0');
    if (program === 'discovery') document.set('listen_nodes', `0.0.0.0:${ports.reports}`);
    else document.set('discovery', `discovery:${ports.discovery}`);
    for (const setting of ['monitor_port', 'logfile', 'data_dir']) document.delete(setting);
    // A connection to a loopback port of the host arrives from the address of Docker's bridge.
    const networks = [document.toJS().node_networks ?? []].flat();
    if (networks.length > 0 && networks.every((each) => /^(127\.|::1\b)/.test(each)))
      document.set('node_networks', document.createNode(['0.0.0.0/0', ...networks], { flow: true }));
  }

  toString(): string {
    return this.document.toString({ lineWidth: 0, flowCollectionPadding: false });
  }

  #folderIn(layout: SiteLayout): string {
    return dirname(placeOf(sitePaths[this.#program], layout));
  }
}
