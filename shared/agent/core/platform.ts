// Defines what the agent core needs from the machine it runs on: facts, file placement, activation and
// upgrades. The real agent and the mock node each implement it.

import type { EarlierAttributes } from '../../model/attribute-resets.ts';
import type { FileOrigins, FileRules } from '../../model/file-rules.ts';
import type { UnstoppedService } from '../../model/installation.ts';
import type { NodeDirectory, NodeFile } from '../../model/node-files.ts';
import type { DirectoryPlan, FileContent } from '../state/files.ts';
import type { OwnKeys } from '../state/key-files.ts';
import type { Architecture, ManagedSettings } from '../state/managed-settings.ts';
import type { CommittedConfiguration } from '../state/node-state.ts';
import type { NodeStore } from '../state/node-store.ts';
import type { Facts } from './inventory.ts';
import type { Release } from './release.ts';

export interface Platform {
  /** Absolute path of the directory that holds server.conf and the keys after activation. */
  readonly configDirectory: string;

  /** Returns the facts of the machine. Omits a fact that cannot be read, and never rejects. */
  readFacts(): Promise<Facts>;

  /** Returns `digestOfFacts` of recent facts, or undefined while there are none. It is called at every scan. */
  factsDigest(): string | undefined;

  /** Returns the settings that a plan needs, or undefined if they are too large. It is called at every scan. */
  fileRules(): FileRules | undefined;

  /** Describes the installed configuration, once for each boot. Returns undefined instead of throwing. */
  fileOrigins(configuration: CommittedConfiguration): FileOrigins | undefined;

  /** Like {@link fileOrigins}, for the attributes that a profile's configuration could reset. */
  earlierAttributes?(configuration: CommittedConfiguration): EarlierAttributes | undefined;

  /** Undefined unless the node is managed. `architecture` is set if the agent can replace itself. */
  readonly management?: { readonly architecture: Architecture | undefined } | undefined;

  /** Returns the paths, besides the delivered files, at which the node differs from its configuration. */
  driftedPaths?(): readonly string[];

  /** Returns the services that may not be in the state that the files describe, or undefined if there are none. */
  unstoppedServices?(): readonly UnstoppedService[] | undefined;

  /** How often an enrolled node checks its installed files. */
  readonly scanIntervalMs: number;

  /** Returns the hex SHA-256 of an installed file: empty if it is missing, and undefined if it is unreadable. */
  hashFile(path: string): Promise<string | undefined>;

  /** Returns the text of an installed file: empty if it is missing, and undefined if it is unreadable. */
  readCredentialFile(path: string): Promise<string | undefined>;

  /**
   * Returns the public SSH host key in a directory.
   *
   * @param name selects a key instead of the preferred one
   * @throws RefusedError if there is none
   */
  readSshHostKey(directory: string, name?: string): Promise<string>;

  /** Maps the ssl_dir of a Configure request to a folder. An empty ssl_dir selects the default. */
  resolveSslDir(sslDir: string): SslFolder;

  /**
   * Returns the files to stage for a configuration, with the paths that {@link activate} will install them
   * at. The helper's files come last, in their order. Changes nothing on disk.
   *
   * @throws RefusedError if a file cannot be installed on this machine
   */
  planFiles(request: FilePlanRequest): Promise<FilePlan>;

  /**
   * Runs at the start of each boot, before the agent serves calls. Installs the configuration that is
   * committed in the store, or the accepted update, if there is one. It must be safe to interrupt at any point and
   * call again.
   *
   * @param provisioningByDefault the token's `chpd` claim
   * @param isEnrolled true if the node can renew expired credentials without provisioning mode
   * @returns true if the node starts in provisioning mode
   */
  activate(store: NodeStore, provisioningByDefault: boolean, isEnrolled?: boolean): Promise<boolean>;

  /**
   * Installs another release. Undefined if the node is not upgradable.
   *
   * @returns the version that is now installed, or undefined if the version did not change
   * @throws UpgradeError; the signal's reason if it is aborted
   */
  readonly upgrade: ((release: Release, signal: AbortSignal) => Promise<string | undefined>) | undefined;
}

export type SslFolder =
  | {
      readonly ok: true;
      /** Relative to the configuration directory (empty for that directory itself), or absolute. */
      readonly folder: string;
    }
  | { readonly ok: false; readonly problem: string };

export interface FilePlan {
  /** Ends with one entry for each of `helperFiles`, in their order. Two entries are equal if a link makes them one file. */
  readonly files: readonly FileContent[];
  readonly directories: readonly DirectoryPlan[];
  /** The symbolic links in the requested paths. */
  readonly links?: readonly string[];
}

export interface FilePlanRequest {
  /** The result of {@link Platform.resolveSslDir}. */
  readonly sslFolder: string;
  /** Settings, credentials and policies. Relative paths start at the configuration directory. */
  readonly standardFiles: readonly FileContent[];
  /** The `files` of the helper's reply. */
  readonly helperFiles: readonly NodeFile[];
  /** The `directories` of the helper's reply. */
  readonly helperDirectories: readonly NodeDirectory[];
  /** Reads the keys that the node generated for this configuration. */
  readonly readOwnKeys: () => Promise<OwnKeys>;
  /** For a renewal: the installed configuration, whose other files and directories stay as they are. */
  readonly renewed?: CommittedConfiguration | undefined;
  /** For an update: the installed files that stay, with the paths and owners that an earlier plan gave them. */
  readonly keptFiles?: readonly FileContent[];
  /** See {@link CommittedConfiguration.resetAttributes}. */
  readonly resetAttributes?: true | undefined;
  /** The settings that come with the configuration. Their services' paths may be written. */
  readonly managed?: ManagedSettings | undefined;
}
