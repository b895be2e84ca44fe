// A loaded set of profiles, and its evaluation for one node. Evaluation does no I/O and changes nothing.
//
// A fact that the agent failed to collect never decides anything: the node is deferred if a template reads it, or if a `match`
// depends on it. For example, if `disks` is missing, `{labels: {role: db}, facts: {disks: ...}}` defers only the nodes with that label.

import { isMap } from '../../../../shared/json.ts';
import {
  allFacts,
  defineFact,
  describeMissingFacts,
  isMissingFact,
  missingFactsOf,
} from '../../../../shared/model/missing-facts.ts';
import { matchesNamePattern } from '../../../../shared/model/name-pattern.ts';
import { maxFilesBytes } from '../../../../shared/model/node-files.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { claimAt, flattenConditions, lookUp } from '../../model/claim-conditions.ts';
import { HelperError, type HelperInput, type HelperReply } from '../../model/helper.ts';
import type { Inventory } from '../../model/inventory.ts';
import { MissingFactError, ProfileError, type ProfileReply } from '../../model/profile.ts';
import { tpmFields } from '../../model/tpm.ts';
import { JsonError, parseJson, toPlain } from '../helper/json.ts';
import { parseReply } from '../helper/reply.ts';
import { columnName, type DataTable, rowOf } from './data-table.ts';
import { RenderBudget } from './liquid/render-budget.ts';
import type { Match, ProfileSettings } from './schema.ts';
import { type ListedSecret, valueFor } from './secret-values.ts';
import { Template, type Variables } from './template.ts';

export interface ProfileSet {
  /** A digest of the set's files. Only the provisioner adds the secrets; see `SiteSecrets`. */
  readonly revision: string;
  readonly profiles: readonly Profile[];
  readonly data: DataTable | undefined;
  /** Every secret that a profile lists. */
  readonly secrets: ReadonlyMap<string, ListedSecret>;
  /** Set for the empty set of a site that has no published revision in use. It completes "no revision is in use, because". */
  readonly whyNone?: string;
}

export interface Profile {
  readonly settings: ProfileSettings;
  /** A digest of its settings, parts, templates and sources. */
  readonly digest: string;
  /** The helper reply as JSON data, with a Template or a Source in place of most strings. */
  readonly reply: object;
  /** Returns the file and line of a key path within the profile. */
  readonly locate: (path: readonly (string | number)[]) => string;
  /** Whether a certificate's names depend on facts or labels. */
  readonly hasReportedNames: boolean;
  readonly readsRows: boolean;
  /** The secrets that templates use by name, if `secrets[identity]` could select them too. */
  readonly selectableSecrets: readonly string[];
  /** The indexes of the files that use a secret, and whether a setting or the supplied key does. */
  readonly secretUse: { readonly files: ReadonlySet<number>; readonly standardFiles: boolean };
}

/** The content of a file that is sent unchanged. */
export class Source {
  readonly bytes: number;
  readonly text: string;

  constructor(content: Buffer, encoding: 'utf8' | 'base64') {
    this.bytes = content.length;
    this.text = content.toString(encoding);
  }
}

/** The part of a helper's input that profiles read, and the node's labels. */
export interface ProfileInput extends Pick<HelperInput, 'identity' | 'claimsJson' | 'tpm' | 'join'> {
  readonly inventory: Pick<Inventory, 'factsJson'>;
  readonly labels: Readonly<Record<string, string>>;
}

interface NodeVariables extends Variables {
  /** The paths of the facts that the agent failed to collect. Reading such a fact throws MissingFactError. */
  readonly missingFacts: readonly string[];
}

/** The parts of a set that one evaluation has used. */
export interface ProfileReads {
  /** The profile that matched. */
  profile?: string;
  /** The lookups in `rows`. */
  readonly lookups: Set<string>;
  /** True if the same set and input could give another result later. */
  isVolatile?: boolean;
}

export interface Evaluation {
  readonly reply: ProfileReply;
  /** The reply as a helper would print it. */
  readonly text: string;
}

/** The profile that matches a node cannot produce a valid reply for it. */
export class RenderError extends ProfileError {
  readonly profile: string;
  /** The secrets that the profile lists. */
  readonly secrets: readonly string[];

  constructor(message: string, { name, secrets = [] }: ProfileSettings, cause: ProfileError) {
    super(message, { cause, reason: cause.reason });
    this.profile = name;
    this.secrets = secrets;
  }
}

/**
 * Returns the reply of the first profile that matches, or undefined if none does. Defers a node that lacks a fact which it needs.
 *
 * @param reads is filled in, also if the evaluation fails
 * @throws ProfileError if that profile cannot produce a valid reply for this node
 */
export function evaluateProfiles(
  set: ProfileSet,
  input: ProfileInput,
  reads?: ProfileReads,
): Evaluation | undefined {
  const variables = variablesOf(set, input);
  const profile = set.profiles.find(({ settings }) => mayMatch(settings.match, variables));
  if (profile === undefined) return undefined;
  if (!isDecided(profile, variables)) return deferUndecided(set, profile, variables);
  const { name, vars, secrets: listed = [] } = profile.settings;
  if (reads) reads.profile = name;
  const shared = {
    lookups: reads?.lookups,
    table: set.data,
    claims: profile.settings.match.join === undefined ? undefined : variables.join?.claims,
    vars,
    secrets: new Map(listed.map((each) => [each, valueFor(set.secrets.get(each), input.identity)])),
    usedSecrets: new Set<string>(),
  };
  const isMasked = [...shared.secrets.values()].includes(undefined);
  const budget = new RenderBudget();
  const source = { profile: { name, revision: set.revision } };
  try {
    const { reply, text } = buildReply(
      profile,
      (part) => (part instanceof Source ? part.text : part.render(variables, shared, budget)),
      isMasked,
    );
    const { files, standardFiles } = profile.secretUse;
    const paths = [...files].flatMap((index) => reply.files[index]?.path ?? []);
    const secrets = (paths.length > 0 || standardFiles) && {
      secrets: { paths, standardFiles },
      secretNames: [...shared.usedSecrets],
      secretValues: [...shared.usedSecrets].sort().flatMap((each) => {
        const value = shared.secrets.get(each);
        return value instanceof Secret ? { name: each, value } : [];
      }),
    };
    return { reply: { ...reply, ...source, ...secrets }, text };
  } catch (cause) {
    if (!(cause instanceof ProfileError)) throw cause;
    if (reads && budget.hasTimedOut) reads.isVolatile = true;
    const msg = `${cause.message} (profile ${name})`;
    if (cause instanceof MissingFactError && profile.settings.refuse === undefined)
      return deferral(
        set.revision,
        'FACTS_MISSING',
        `${cause.message}, which a template of the profile ${name} reads`,
      );
    if (profile.settings.refuse === undefined) throw new RenderError(msg, profile.settings, cause);
    // A mistake in the reason must not let the node renew its credentials.
    const text = JSON.stringify({ refuse: true, msg: `the reason cannot be rendered: ${msg}` });
    return { reply: { ...parseReply(text), ...source }, text };
  }
}

/** Returns the reply for a node that nothing can configure now. */
export function deferral(
  revision: string,
  deferralCause: NonNullable<HelperReply['deferralCause']>,
  msg: string,
): Evaluation {
  const text = JSON.stringify({ defer: true, msg });
  return { reply: { ...parseReply(text), profile: { name: '', revision }, deferralCause }, text };
}

/** @param first the first profile that may match */
function deferUndecided(set: ProfileSet, first: Profile, variables: NodeVariables): Evaluation {
  const { name, match } = first.settings;
  const missing = variables.missingFacts.filter((each) =>
    Object.keys(match.facts ?? {}).some((key) => isMissingFact([each], key)),
  );
  const msg = `${describeMissingFacts(missing)}, on which the match of the profile ${name} depends`;
  const { reply, text } = deferral(set.revision, 'FACTS_MISSING', msg);
  const candidates = set.profiles.filter(({ settings }) => mayMatch(settings.match, variables));
  const last = candidates.findIndex((each) => isDecided(each, variables));
  const reachable = last === -1 ? candidates : candidates.slice(0, last + 1);
  const mayRefuse = reachable.some(
    ({ settings }) => settings.refuse !== undefined || settings.shutdown !== undefined,
  );
  return { reply: { ...reply, mayRefuse }, text };
}

/** The keys of a profile that have another name in a reply. */
const profileKeys: readonly (readonly [RegExp, string])[] = [
  [/^issue_certificate\.tls/, 'certificate'],
  [/^issue_certificate\.certificates/, 'certificates'],
  [/^issue_certificate(?=:)/, 'certificates'],
  [/^issue_certificate\.ssh/, 'ssh_host_certificate'],
  [/^managed_agent\./, ''],
];

/** Far more than a valid reply has, and far less than a string can hold. */
const maxReplyLength = 4 * maxFilesBytes;

/**
 * Renders a profile's reply, and validates it with the parser for a helper's output.
 *
 * @param isMasked true if `textOf` masks secrets
 * @throws ProfileError
 */
export function buildReply(
  profile: Profile,
  textOf: (part: Template | Source) => string,
  isMasked = false,
): { readonly reply: HelperReply; readonly text: string } {
  let length = 0;
  // The forms in which the parser's messages could quote a data cell.
  const quotations: string[] = [];
  const render = (part: Template | Source) => {
    const text = textOf(part);
    length += text.length;
    if (length > maxReplyLength)
      throw new ProfileError(`${profile.locate([])}: the content is too large; the limit is 16 MiB`);
    if (part instanceof Template && text !== '' && part.reads('data', 'rows')) {
      if (part.use === 'name') quotations.push(` ${JSON.stringify(text.slice(0, 100))}`);
      if (part.use === 'path') quotations.push(` ${text}`);
    }
    return text;
  };
  const text = JSON.stringify(profile.reply, function (this: { content?: unknown }, key, value: unknown) {
    if (value instanceof Template || value instanceof Source) return render(value);
    // A mask is not valid base64.
    if (isMasked && key === 'encoding' && this.content instanceof Template && this.content.reads('secrets'))
      return undefined;
    if (!Array.isArray(value) || !(value[0] instanceof Template)) return value;
    // An empty name is left out, so that a list can have optional entries.
    return value.map(render).filter((name) => name !== '');
  });
  try {
    return { reply: parseReply(text, { filesEnabled: true }), text };
  } catch (cause) {
    if (!(cause instanceof HelperError)) throw cause;
    const redacted = quotations
      .sort((a, b) => b.length - a.length)
      .reduce((each, quotation) => each.replaceAll(quotation, ' (from the data file)'), cause.message);
    const message = profileKeys.reduce((each, [key, name]) => each.replace(key, name), redacted);
    const path = (message.split(':', 1)[0]?.match(/[\w-]+/g) ?? []).map((part) =>
      /^\d+$/.test(part) ? Number(part) : part,
    );
    throw new ProfileError(`${profile.locate(path)}: ${message}`);
  }
}

function variablesOf(
  { data }: ProfileSet,
  { identity, labels, inventory, claimsJson, tpm, join }: ProfileInput,
): NodeVariables {
  const claims = readJson(claimsJson ?? '', "the token's claims");
  const extensions = (isMap(claims) && claims.extensions) || {};
  let read: ReturnType<typeof readFacts> | undefined;
  // Facts can be large, and a node that goes to the helper may not need them.
  const readOnce = () => {
    read ??= readFacts(inventory.factsJson);
    return read;
  };
  return {
    identity,
    data: rowOf(data, identity),
    extensions,
    tpm: tpmFields(tpm) ?? undefined,
    join: join && { rule: join.rule, claims: readJson(join.claimsJson, "the JWT's claims") },
    labels,
    get missingFacts() {
      return readOnce().missing;
    },
    get facts() {
      const { facts, missing } = readOnce();
      if (missing.includes(allFacts)) throw new MissingFactError(allFacts);
      return facts;
    },
  };
}

/** Puts a getter that throws in place of each missing fact, so that neither `default` nor a loop can skip it. */
function readFacts(factsJson: string): { readonly facts: unknown; readonly missing: readonly string[] } {
  const facts = readJson(factsJson, "the node's facts") ?? {};
  if (!isMap(facts)) return { facts, missing: [] };
  const missing = missingFactsOf(facts);
  for (const path of missing)
    defineFact(facts, path, {
      get: () => {
        throw new MissingFactError(path);
      },
    });
  return { facts, missing };
}

/**
 * Parses JSON. An integer that a number cannot hold, such as a long serial number, becomes a string.
 *
 * @returns undefined for blank text
 * @throws ProfileError
 */
export function readJson(text: string, description: string): unknown {
  if (text.trim() === '') return undefined;
  try {
    return toPlain(parseJson(text));
  } catch (cause) {
    if (!(cause instanceof JsonError)) throw cause;
    throw new ProfileError(`cannot parse ${description}: ${cause.message}`, { cause });
  }
}

/** Returns false if a condition of the profile's `match` reads a missing fact. */
function isDecided({ settings }: Profile, variables: NodeVariables): boolean {
  return !Object.keys(settings.match.facts ?? {}).some((key) => isMissingFact(variables.missingFacts, key));
}

/** Returns true if every condition holds or reads a missing fact. */
function mayMatch(match: Match, variables: NodeVariables): boolean {
  if (match.identity !== undefined && !matchesAny(match.identity, variables.identity)) return false;
  if (!matchesJoin(match, variables)) return false;
  return (['data', 'extensions', 'tpm', 'labels', 'facts'] as const).every((group) =>
    Object.entries(match[group] ?? {}).every(
      ([key, globs = []]) =>
        (group === 'facts' && isMissingFact(variables.missingFacts, key)) ||
        matchesAny(globs, lookUp(variables[group], group === 'data' ? columnName(key) : key)),
    ),
  );
}

function matchesJoin({ join: rules, claims = {} }: Match, { join }: Variables): boolean {
  if (rules === undefined) return true;
  if (join === undefined || !rules.includes(join.rule)) return false;
  return flattenConditions(claims).every(({ path, values }) =>
    matchesAny(values, claimAt(join.claims, path)),
  );
}

// These bound the time that a node's facts can take to match.
/** The characters of a node's value that a profile's `match` compares. @limit profiles The value does not match. */
const maxMatchedLength = 1_024;
/** The items of a node's list that a profile's `match` compares. @limit profiles Further items are ignored. */
const maxMatchedItems = 256;

/** A list matches if one of its items does. A missing value, null or a map never matches. */
function matchesAny(globs: readonly string[], value: unknown): boolean {
  return (Array.isArray(value) ? value.slice(0, maxMatchedItems) : [value]).some((item: unknown) => {
    if (item === undefined || typeof item === 'object') return false;
    const text = String(item);
    return text.length <= maxMatchedLength && globs.some((glob) => matchesNamePattern(glob, text));
  });
}
