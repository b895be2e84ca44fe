// Holds the site's join rules, and checks a machine's JWT against those that cover its name.

import type { Clock } from '../../../../shared/async/clock.ts';
import { ConfigError, type Problem } from '../../../../shared/config-error.ts';
import { ignoreErrors, messageOf } from '../../../../shared/errors.ts';
import { isMap } from '../../../../shared/json.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { compactJwtPattern, joinAudience, maxJoinJwtBytes } from '../../../../shared/trust/join.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { parseJson, toPlain } from '../../content/helper/json.ts';
import type { Applicant } from '../../model/binding.ts';
import {
  issuerUnavailable,
  type JoinFailure,
  type JoinPolicy,
  type JoinRuleSettings,
  joinCallTimeoutMs,
  perJwtClaims,
  type VerifiedJoin,
} from '../../model/join.ts';
import { type NodeAgent, NodeCallError } from '../../model/node-agent.ts';
import { JoinRule } from './join-rule.ts';
import { KeyCache } from './key-cache.ts';
import { loadKeys, readCaFile, readKeysFile } from './load-keys.ts';
import { invalidJwt, quote, verifyJwt } from './verify-jwt.ts';

export interface JoinRulesOptions {
  /** Returns the hex SHA-256 of the public key of each CA that a node may know the site by. */
  readonly siteCas: () => readonly string[];
  readonly clock: Clock;
}

type Subject = Pick<Applicant, 'identity' | 'nodeKey'>;
type JoiningAgent = Pick<NodeAgent, 'getJoinJwt'>;

export class JoinRules implements JoinPolicy {
  readonly #rules: readonly JoinRule[];
  readonly #options: JoinRulesOptions;

  /**
   * Returns undefined if there is no rule. It contacts no issuer, so the provisioner starts during an outage.
   *
   * @throws ConfigError for an invalid template or file
   */
  static async open(
    all: readonly JoinRuleSettings[],
    options: JoinRulesOptions,
  ): Promise<JoinRules | undefined> {
    const rules: JoinRule[] = [];
    const problems: Problem[] = [];
    for (const [index, settings] of all.entries()) {
      const report = (key: string, error: unknown) =>
        problems.push({ path: `join[${index}].${key}`, message: messageOf(error) });
      if (settings.keys_file)
        await readKeysFile(settings.keys_file).catch((error) => report('keys_file', error));
      if (settings.ca_file) await readCaFile(settings.ca_file).catch((error) => report('ca_file', error));
      try {
        rules.push(new JoinRule(settings, new KeyCache(() => loadKeys(settings), options.clock)));
      } catch (error) {
        report('identity', error);
      }
    }
    if (problems.length > 0) throw new ConfigError('the configuration of provisioner', problems);
    return rules.length === 0 ? undefined : new JoinRules(rules, options);
  }

  private constructor(rules: readonly JoinRule[], options: JoinRulesOptions) {
    this.#rules = rules;
    this.#options = options;
  }

  named(name: string | undefined): JoinRule | undefined {
    return this.#rules.find(({ settings }) => settings.name === name);
  }

  covers(identity: Identity): boolean {
    return this.#rules.some((rule) => rule.covers(identity));
  }

  accepts(identity: Identity, { rule: name, claimsJson }: VerifiedJoin): boolean {
    const rule = this.named(name);
    if (!rule?.covers(identity)) return false;
    return rule.check(identity, JSON.parse(claimsJson)) === undefined;
  }

  /**
   * Fetches the machine's JWT, and returns the result of the first rule that accepts it.
   *
   * @param tokenRule the rule that the machine's token names. If it covers the name, no other rule applies.
   * @throws NodeCallError if the call fails for a reason other than the JWT; the signal's reason
   */
  async verify(
    agent: JoiningAgent,
    { identity, nodeKey }: Subject,
    tokenRule: string | undefined,
    signal: AbortSignal,
  ): Promise<VerifiedJoin | JoinFailure> {
    const siteCas = this.#options.siteCas();
    const jwt = await fetchJwt(agent, siteCas, signal);
    if (!(jwt instanceof Secret)) return jwt;
    const claims = readLastingClaims(jwt.reveal());
    if (claims === undefined) return invalidJwt(`is malformed, or larger than ${maxJoinJwtBytes} bytes`);
    const named = this.named(tokenRule);
    const covering = named?.covers(identity) ? [named] : this.#rules.filter((each) => each.covers(identity));
    // The claims are not verified yet, and only select the rule.
    const ofIssuer = covering.filter(({ settings }) => settings.issuer === claims.iss);
    const rule = ofIssuer.find((each) => each.check(identity, claims) === undefined) ?? ofIssuer[0];
    if (rule === undefined)
      return invalidJwt(`has the issuer ${quote(claims.iss)}, not ${quote(covering[0]?.settings.issuer)}`);
    const { name, issuer } = rule.settings;
    const audiences = siteCas.map((ca) => joinAudience(ca, nodeKey));
    const failure = await verifyJwt(jwt.reveal(), rule.keys, {
      issuer,
      audiences,
      now: this.#options.clock.now(),
    });
    if (failure !== undefined) return failure;
    const mismatch = rule.check(identity, claims);
    if (mismatch !== undefined) return mismatch;
    return { rule: name, claimsJson: JSON.stringify(claims) };
  }
}

async function fetchJwt(
  agent: JoiningAgent,
  siteCas: readonly string[],
  signal: AbortSignal,
): Promise<Secret | JoinFailure> {
  const unsupported = missingJwt('the agent does not implement the call');
  try {
    return (await agent.getJoinJwt?.(siteCas, { timeoutMs: joinCallTimeoutMs, signal })) ?? unsupported;
  } catch (error) {
    if (!(error instanceof NodeCallError) || error.failure.kind !== 'STATUS') throw error;
    const { code, reason, message } = error.failure;
    if (code === 'UNIMPLEMENTED') return unsupported;
    if (reason === 'JOIN_JWT_MISSING') return missingJwt(message);
    if (reason === 'ISSUER_UNAVAILABLE') return issuerUnavailable(message);
    throw error;
  }
}

function missingJwt(why: string): JoinFailure {
  return { reason: 'JOIN_JWT_MISSING', message: `the name needs a JWT, but ${why}` };
}

/** Returns undefined for a malformed JWT. Unlike jose's parser, this one keeps every digit of a long instance ID. */
function readLastingClaims(jwt: string): Readonly<Record<string, unknown>> | undefined {
  if (jwt.length > maxJoinJwtBytes || !compactJwtPattern.test(jwt)) return undefined;
  const payload = Buffer.from(jwt.split('.')[1] ?? '', 'base64url').toString();
  const claims = ignoreErrors(() => toPlain(parseJson(payload)));
  if (!isMap(claims)) return undefined;
  return Object.fromEntries(Object.entries(claims).filter(([name]) => !perJwtClaims.includes(name)));
}
