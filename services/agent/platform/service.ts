// A service from the agent's settings: hooks that run only if a file below its paths changes.

import { isWithin } from '../../../shared/model/file-rules.js';
import { Hooks, type HooksOptions } from './hooks.js';
import { ProgressFile } from './progress-file.js';
import { resolvableDirectories } from './write-policy.js';

export type ServiceSettings = HooksOptions['commands'] & { readonly paths: readonly string[] };

/** The node's own hooks or a service's, with the progress of their activate hook. */
export interface Workload {
  readonly hooks: Hooks;
  readonly progress: ProgressFile;
}

/** Resolves its paths when it is constructed, so an instance should serve one activation. */
export class Service implements Workload {
  readonly name: string;
  readonly hooks: Hooks;
  /** The file exists from just before the service's first hook starts until the activation ends. */
  readonly progress: ProgressFile;
  /** Without symbolic links. */
  readonly paths: readonly string[];

  constructor(name: string, { paths, ...commands }: ServiceSettings, options: HooksOptions) {
    this.name = name;
    this.hooks = new Hooks({ ...options, commands, service: name });
    this.progress = new ProgressFile(options.logDirectory, `service-${name}`);
    this.paths = resolvableDirectories(paths);
  }

  /** @param path without symbolic links */
  owns(path: string): boolean {
    return this.paths.some((directory) => isWithin(path, directory));
  }
}
