// What a scenario of node keys works with.

import type { Machine } from './machine.ts';
import type { Program } from './program.ts';
import type { KeySite, Settings } from './site.ts';

export interface Store {
  /** The provisioner's settings that select it. */
  readonly settings: Settings;
  /** Takes a backup, and returns a function that puts it back in a way that changes the event log's ID. */
  backUp(site: KeySite): Promise<() => Promise<void>>;
  /** Deletes all stored data. The provisioner is not running. */
  lose(site: KeySite): Promise<void>;
}

export interface Scene {
  /** Available inside a test. */
  readonly site: KeySite;
  readonly store: Store;
  prepare(identity: string, settings?: Settings): Promise<Machine>;
  /** Starts a machine with an empty disk and, by default, the site's unlimited token. */
  boot(identity: string, settings?: Settings): Promise<Machine>;
  /** Like `boot`, and waits for the name's first confirmation. */
  provisioned(identity: string, settings?: Settings): Promise<Machine>;
  /** Starts a node that has no node key, like an older agent. */
  keyless(identity: string, token?: string): Promise<Program>;
}
