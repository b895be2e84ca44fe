// Reads the profiles that the demo rehearses, and decides which nodes it starts. It reads no secret.

import { type Machine, managedFactsOf, maxFactsBytes } from '../../../services/mock-node/offline/managed.ts';
import {
  type Bundle,
  type Evaluation,
  evaluateProfiles,
  ProfileError,
  type ProfileSet,
  RenderError,
} from '../../../services/provisioner/offline/profiles.ts';
import { labelsField } from '../../../shared/agent/fields.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { UsageError } from '../../command-error.ts';
import { identityOf, type NodeOptions, readNodeValues } from '../../options/node-values.ts';
import { readCheckout } from '../../site/checkout.ts';
import type { Terminal } from '../../terminal.ts';

// Each node generates its own keys, and the report has a paragraph for it.
/** The nodes of `demo --profiles`. @limit commands Exit code 2. */
const maxNodes = 1_000;
// Every report of a node carries its token.
/** The token extensions of `demo --profiles`. @limit commands Exit code 2. */
const maxExtensionsBytes = 2_048;

export interface RehearsalOptions extends Omit<NodeOptions, 'tpm' | 'tpmCertified' | 'join' | 'claims'> {
  /** A profiles file, or its directory. */
  readonly profiles: string;
  /** If it is empty, the data file's rows are the nodes. */
  readonly identities: readonly string[];
  /** A node that its profile defers does not fail the rehearsal. */
  readonly allowsDeferred?: boolean;
}

type JsonObject = Readonly<Record<string, unknown>>;

/** The nodes that the flags describe. All of them have the same values. */
export interface Fleet {
  readonly identities: readonly Identity[];
  readonly labels: Readonly<Record<string, string>>;
  readonly facts: JsonObject;
  readonly extensions: JsonObject;
  readonly allowsDeferred: boolean;
}

export interface RehearsedNode extends Machine {
  /** The profile that matches it, if one does. */
  readonly profile: string | undefined;
  /** True if no profile matches it, or its profile defers it. */
  readonly staysDeferred: boolean;
}

export interface Rehearsal {
  readonly fleet: Fleet;
  readonly bundle: Bundle;
  readonly set: ProfileSet;
  readonly nodes: readonly RehearsedNode[];
}

/** Reads the flags and the files that they name. @throws UsageError */
export async function readFleet(
  options: RehearsalOptions,
  terminal: Pick<Terminal, 'env' | 'readInput'>,
): Promise<Fleet> {
  const identities = [...new Set(options.identities.map(identityOf))];
  const { labels, inventory, claimsJson = '{}' } = await readNodeValues(options, terminal);
  const [labelProblem] = labelsField.safeParse(labels).error?.issues ?? [];
  if (labelProblem !== undefined) throw new UsageError(`the labels are invalid: ${labelProblem.message}`);
  if (Buffer.byteLength(inventory.factsJson) > maxFactsBytes)
    throw new UsageError(`the facts are too large; the limit is ${maxFactsBytes} bytes`);
  const { extensions }: { extensions: JsonObject } = JSON.parse(claimsJson);
  if (Buffer.byteLength(JSON.stringify(extensions)) > maxExtensionsBytes)
    throw new UsageError(`the extensions are too large; the limit is ${maxExtensionsBytes} bytes`);
  if (Object.keys(extensions).some((name) => name.startsWith('slipway_')))
    throw new UsageError("an extension cannot start with slipway_, because the demo sets its token's limits");
  const { allowsDeferred = false } = options;
  return { identities, labels, facts: JSON.parse(inventory.factsJson), extensions, allowsDeferred };
}

/** @throws ConfigError if the profiles are invalid; UsageError */
export async function readRehearsal(path: string, fleet: Fleet): Promise<Rehearsal> {
  const { bundle, set } = await readCheckout(path, { detectsCopiedKeys: false });
  return { fleet, bundle, set, nodes: nodesOf(set, fleet) };
}

/** Returns a node for each given name, or else for each row. @throws UsageError if there are none, or too many */
export function nodesOf(set: ProfileSet, fleet: Fleet): RehearsedNode[] {
  const identities = fleet.identities.length > 0 ? fleet.identities : [...(set.data?.rows.keys() ?? [])];
  if (identities.length === 0) {
    const why = set.data === undefined ? 'the profiles have no data file' : 'the data file has no rows';
    throw new UsageError(`there is no node to rehearse, because ${why}; name each node with --identity NAME`);
  }
  if (identities.length > maxNodes) {
    throw new UsageError(
      `cannot rehearse ${identities.length} nodes, because the limit is ${maxNodes}; select some with --identity NAME`,
    );
  }
  return identities.map((identity) => describeNode(set, identity, fleet));
}

function describeNode(set: ProfileSet, identity: Identity, fleet: Fleet): RehearsedNode {
  const machine: Machine = { identity, labels: fleet.labels, architecture: 'amd64' };
  let evaluation: Evaluation | undefined;
  try {
    evaluation = evaluateProfiles(set, {
      identity,
      labels: fleet.labels,
      inventory: managedFactsOf(machine, fleet.facts),
      claimsJson: JSON.stringify({ extensions: fleet.extensions }),
      tpm: null,
    });
  } catch (error) {
    if (!(error instanceof ProfileError)) throw error;
    // The node's run reports the failure.
    return {
      ...machine,
      profile: error instanceof RenderError ? error.profile : undefined,
      staysDeferred: false,
    };
  }
  if (evaluation === undefined) return { ...machine, profile: undefined, staysDeferred: true };
  const { profile, defer, managed } = evaluation.reply;
  const needsArm = managed?.agent_release !== undefined && managed.agent_release.amd64 === undefined;
  return {
    ...machine,
    architecture: needsArm ? 'arm64' : 'amd64',
    profile: profile.name,
    staysDeferred: defer,
  };
}
