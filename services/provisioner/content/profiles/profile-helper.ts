// Answers helper calls from the profiles, and passes a node that matches none to the site's helper.

import type { Clock } from '../../../../shared/async/clock.ts';
import { TimeSlicer } from '../../../../shared/async/time-slicer.ts';
import { noRevisionMessage } from '../../../../shared/grpc/obstacle.ts';
import { isMap } from '../../../../shared/json.ts';
import { type Identity, parseIdentity } from '../../../../shared/model/identity.ts';
import { describeMissingFacts, missingFactsIn } from '../../../../shared/model/missing-facts.ts';
import type { AskOptions, Helper, HelperInput, HelperReply } from '../../model/helper.ts';
import { ProfileError } from '../../model/profile.ts';
import type { HelperDryRun, HelperDryRunner } from '../helper/dry-run.ts';
import {
  deferral,
  type Evaluation,
  evaluateProfiles,
  type ProfileInput,
  type ProfileReads,
  type ProfileSet,
  readJson,
} from './profile-set.ts';
import type { ProfileSource } from './profile-source.ts';

export interface ProfileHelperOptions {
  /** At least one of `profiles` and `helper` is set. */
  readonly profiles:
    | (Pick<ProfileSource, 'current'> & Partial<Pick<ProfileSource, 'awaitOwnSecrets'>>)
    | undefined;
  readonly helper: (Helper & HelperDryRunner) | undefined;
  /** Returns the labels that a node last reported. */
  readonly labelsOf: (identity: Identity) => ProfileInput['labels'];
  readonly clock: Clock;
}

export class ProfileHelper implements Helper, HelperDryRunner {
  readonly #options: ProfileHelperOptions;
  /** Keeps many slow templates from running in one turn of the event loop. */
  readonly #slicer: TimeSlicer;

  constructor(options: ProfileHelperOptions) {
    this.#options = options;
    this.#slicer = new TimeSlicer(options.clock);
  }

  /** Returns a helper that answers from another set. */
  withSet(set: ProfileSet): ProfileHelper {
    return new ProfileHelper({ ...this.#options, profiles: { current: set } });
  }

  /** @throws ProfileError, in addition to the errors of the helper */
  async ask(input: HelperInput, signal: AbortSignal, options?: AskOptions): Promise<HelperReply> {
    const { helper, profiles } = this.#options;
    const reply = profiles
      ? await this.askProfiles(input, signal)
      : this.#incomplete(input.inventory.factsJson)?.reply;
    const fallback = options?.profilesOnly ? undefined : helper;
    return reply ?? fallback?.ask(input, signal, options) ?? this.#unmatched().reply;
  }

  /**
   * Like {@link ask}, but returns undefined instead of calling the helper.
   *
   * @throws ProfileError, but never for a node that a profile refuses
   */
  async askProfiles(
    input: HelperInput,
    signal: AbortSignal,
    labels = this.#options.labelsOf(input.identity),
    reads?: ProfileReads,
  ): Promise<HelperReply | undefined> {
    const evaluation = await this.#evaluate({ ...input, labels }, signal, evaluateProfiles, reads);
    if (evaluation !== undefined) return evaluation.reply;
    return (this.#options.helper ? this.#incomplete(input.inventory.factsJson) : this.#unmatched())?.reply;
  }

  async dryRun(
    input: Buffer,
    signal: AbortSignal,
    identity?: Identity,
    reportedFacts = '',
  ): Promise<HelperDryRun> {
    const { helper, profiles, clock } = this.#options;
    const startedAt = clock.monotonic();
    let verdict: HelperDryRun['verdict'];
    try {
      const matched =
        profiles && (await this.#evaluate(this.#readInput(input.toString()), signal, evaluateMasked));
      const evaluation = matched ?? (helper && this.#incomplete(reportedFacts));
      if (evaluation === undefined && helper !== undefined)
        return await helper.dryRun(input, signal, identity);
      verdict = { kind: 'REPLY', ...(evaluation ?? this.#unmatched()) };
    } catch (error) {
      if (!(error instanceof ProfileError)) throw error;
      verdict = { kind: 'FAILED', reason: error.reason, message: error.message };
    }
    return { verdict, exitCode: undefined, stderr: '', durationMs: clock.monotonic() - startedAt };
  }

  async #evaluate(
    input: ProfileInput | undefined,
    signal: AbortSignal,
    evaluate: typeof evaluateProfiles,
    reads?: ProfileReads,
  ): Promise<Evaluation | undefined> {
    const { profiles } = this.#options;
    const withheld = input && (await profiles?.awaitOwnSecrets?.(input.identity));
    if (reads && withheld?.size) reads.isVolatile = true;
    return await this.#slicer.run(() => {
      signal.throwIfAborted();
      // The helper would configure the nodes that the profiles are meant to configure or refuse.
      if (profiles?.current.whyNone)
        return deferral(
          profiles.current.revision,
          'NO_REVISION',
          noRevisionMessage(profiles.current.whyNone),
        );
      return profiles && input && evaluate(withholding(profiles.current, withheld), input, reads);
    });
  }

  #unmatched(): Evaluation {
    const revision = this.#options.profiles?.current.revision ?? '';
    return deferral(revision, 'NO_PROFILE', 'no profile matches this node, and no helper is set');
  }

  /** Returns a deferral if a fact is missing, because the helper may read any fact, and might refuse the node. */
  #incomplete(factsJson: string): Evaluation | undefined {
    const missing = missingFactsIn(factsJson);
    if (missing.length === 0) return undefined;
    const msg = `${describeMissingFacts(missing)}, which the helper may need`;
    const { reply, text } = deferral(this.#options.profiles?.current.revision ?? '', 'FACTS_MISSING', msg);
    return { reply: { ...reply, mayRefuse: true }, text };
  }

  /** Reads a helper's input, which may be handwritten. Without a valid identity, it matches no profile. */
  #readInput(json: string): ProfileInput | undefined {
    const input = readJson(json, 'the input');
    if (!isMap(input)) return undefined;
    const identity = typeof input.identity === 'string' ? parseIdentity(input.identity) : undefined;
    if (identity === undefined) return undefined;
    const inventory =
      typeof input.inventory === 'string' ? readJson(input.inventory, 'the inventory') : input.inventory;
    return {
      identity,
      inventory: { factsJson: JSON.stringify((isMap(inventory) && inventory.facts) || {}) },
      claimsJson: JSON.stringify(input.jwt),
      tpm: isMap(input.tpm)
        ? { ekSha256: String(input.tpm.ek_sha256), certified: input.tpm.certified === true }
        : null,
      join: isMap(input.join)
        ? { rule: String(input.join.rule), claimsJson: JSON.stringify(input.join.claims ?? {}) }
        : undefined,
      labels: this.#options.labelsOf(identity),
    };
  }
}

/** Fails like a run, but returns masks for secrets. The supplied key stays, because a dry run checks it and never shows it. */
function evaluateMasked(set: ProfileSet, input: ProfileInput): Evaluation | undefined {
  const real = evaluateProfiles(set, input);
  const masked = real?.reply.secrets && evaluateProfiles({ ...set, secrets: new Map() }, input);
  return masked ? { ...masked, reply: { ...masked.reply, key: real.reply.key } } : real;
}

function withholding(set: ProfileSet, withheld: ProfileSet['secrets'] | undefined): ProfileSet {
  return withheld?.size ? { ...set, secrets: new Map([...set.secrets, ...withheld]) } : set;
}
