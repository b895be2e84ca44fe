// Records the settings that a managed mock node receives and the hooks that it would run, and simulates the switch to another agent release.

import { join } from 'node:path';
import type { Files } from '../../../shared/agent/state/files.ts';
import { stateDirectory } from '../../../shared/agent/state/layout.ts';
import {
  type Architecture,
  type ManagedSettings,
  storedSettingsSchema,
} from '../../../shared/agent/state/managed-settings.ts';
import type {
  CommittedConfiguration,
  NodeState,
  PendingUpdate,
} from '../../../shared/agent/state/node-state.ts';
import { isNewer } from '../../../shared/model/agent-upgrade.ts';
import { simulateHooks } from './simulated-hooks.ts';

/** Returns the file with the settings of a node's last successful activation, as JSON. */
export function managedSettingsPath(nodeDirectory: string): string {
  return join(stateDirectory(nodeDirectory), 'managed.json');
}

/** Returns the file that lists the hooks of a node's last activation, one on each line. */
export function hooksPath(nodeDirectory: string): string {
  return join(stateDirectory(nodeDirectory), 'hooks.txt');
}

export interface MockManagementOptions {
  readonly architecture: Architecture;
  /** The node's initial version, which stands for that of its system package. */
  readonly packageVersion: string;
  readonly directory: string;
  readonly files: Files;
}

export class MockManagement {
  readonly #options: MockManagementOptions;

  constructor(options: MockManagementOptions) {
    this.#options = options;
  }

  get architecture(): Architecture {
    return this.#options.architecture;
  }

  /**
   * Lists the hooks that a real node would run for a configuration. Call it before {@link record}.
   *
   * @param installed undefined if the node has no files
   * @param fails true if the activation is rolled back
   */
  async recordHooks(
    installed: CommittedConfiguration | undefined,
    next: CommittedConfiguration | PendingUpdate,
    fails: boolean,
  ): Promise<void> {
    const { directory, files } = this.#options;
    const recorded = await files.read(managedSettingsPath(directory));
    const managed = recorded && storedSettingsSchema.parse(JSON.parse(recorded.toString()));
    const before = { files: installed?.files ?? [], managed };
    const isRenewal = 'kind' in next && next.kind === 'renewal';
    const after = isRenewal ? { files: [...before.files, ...next.files], managed } : next;
    const hooks = await simulateHooks(before, { files: after.files, managed: after.managed }, fails);
    await files.write(hooksPath(directory), hooks.map((hook) => `${hook}\n`).join(''), 0o600);
  }

  /** Replaces the recorded settings. After a crash, the next start repeats this safely. */
  async record(settings: ManagedSettings = {}): Promise<void> {
    const { directory, files } = this.#options;
    const path = managedSettingsPath(directory);
    await files.write(`${path}.new`, `${JSON.stringify(settings, undefined, 2)}\n`, 0o600);
    await files.rename(`${path}.new`, path);
  }

  /** Switches to the release that the settings name. Like a real node, it never goes below its package. */
  withRelease(state: NodeState, settings: ManagedSettings | undefined): NodeState {
    const version = settings?.agent_release?.version;
    if (version === undefined) return state;
    return { ...state, release: isNewer(version, this.#options.packageVersion) ? version : undefined };
  }
}
