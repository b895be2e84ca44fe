// The `join` setting: schema, validation and warnings.

import * as z from 'zod';
import { expectedButGot } from '../../../shared/config/describe.ts';
import { listOf, oneOrList, path, text } from '../../../shared/config/fields.ts';
import { isMap } from '../../../shared/json.ts';
import { namePatternProblem } from '../../../shared/model/name-pattern.ts';
import { proxyVariableFor } from '../../../shared/net/proxy-variables.ts';
import { joinRuleNamePattern, joinRuleNameRule } from '../../../shared/trust/join.ts';
import { type ClaimConditions, flattenConditions } from '../model/claim-conditions.ts';
import { isSafeKeysUrl, type JoinRuleSettings, perJwtClaims } from '../model/join.ts';

/** The join rules. @limit join A configuration error. */
const maxRules = 100;
// A join token carries its rule's patterns, and this many always fit.
/** The patterns in the `names` of a join rule. @limit join A configuration error. */
const maxNames = 16;
/** The characters of a join rule's `issuer`, `keys_url` or `identity`. @limit join A configuration error. */
const maxTextLength = 2_048;
/** The levels of a join rule's claims. @limit join A configuration error. */
const maxClaimDepth = 8;

const expectedUrl = 'an https:// URL without a user name (http:// only on loopback)';
const needsClaim =
  "an exact value for a claim that identifies your account, project or role, because a cloud's customers can share an issuer";

function shortText(description: string) {
  return text(description).max(maxTextLength, `expected at most ${maxTextLength} characters`);
}

function namePattern() {
  return text('a pattern such as *.example.net').superRefine((pattern, context) => {
    const problem = namePatternProblem(pattern);
    if (problem !== undefined) context.addIssue(`expected a glob, but ${problem}`);
  });
}

const claims = z
  .record(z.string(), z.unknown(), {
    error: ({ input }) => expectedButGot(`a map with ${needsClaim}`, input),
  })
  .transform((map, context) => {
    for (const name of Object.keys(map).filter((each) => each === 'iss' || perJwtClaims.includes(each)))
      context.addIssue({
        code: 'custom',
        path: [name],
        message: `cannot be required; expected ${needsClaim}`,
      });
    return readConditions(map, [], context);
  })
  .refine(identifiesOwner, `expected ${needsClaim}`);

function readConditions(map: object, parents: readonly string[], context: z.RefinementCtx): ClaimConditions {
  const entries = Object.entries(map).map(([name, value]: [string, unknown]) => {
    const at = [...parents, name];
    if (isMap(value) && Object.keys(value).length > 0 && at.length < maxClaimDepth)
      return [name, readConditions(value, at, context)];
    const values = Array.isArray(value) && value.length > 0 ? value : [value];
    const message = values.map(valueProblem).find((each) => each !== undefined);
    if (message === undefined) return [name, values.map(String)];
    context.addIssue({ code: 'custom', path: at, message });
    return [name, []];
  });
  return Object.fromEntries(entries);
}

function valueProblem(value: unknown): string | undefined {
  if (typeof value === 'boolean') return undefined;
  // YAML drops the leading zeros of an account number, and rounds a long one.
  if (typeof value === 'number') return 'put the number in quotes, so that it keeps all its digits';
  if (typeof value !== 'string' || value.trim() === '')
    return expectedButGot(`a value, a list of values, or up to ${maxClaimDepth} levels of maps`, value);
  return value.includes('*') ? 'expected an exact value, without "*"; list the alternatives' : undefined;
}

/** A flag such as `email_verified` is true for every customer. */
function identifiesOwner(conditions: ClaimConditions): boolean {
  const isFlag = (value: string) => value === 'true' || value === 'false';
  return flattenConditions(conditions).some(({ values }) => !values.some(isFlag));
}

const rule = z
  .object(
    {
      name: text(joinRuleNameRule, joinRuleNamePattern).describe(
        "The rule's name, for profiles and `slipway user-data --join`.",
      ),
      issuer: shortText('the value of the claim iss').describe('The exact value of the claim `iss`.'),
      keys_url: shortText('a URL')
        .refine(isSafeKeysUrl, `expected ${expectedUrl}`)
        .optional()
        .describe(
          "The issuer's JSON Web Key Set. It needs HTTPS, except on loopback, and must be readable " +
            'without credentials. Without it, the provisioner reads the URL from ' +
            '`ISSUER/.well-known/openid-configuration`.',
        ),
      keys_file: path()
        .optional()
        .describe('A copy of the key set, instead of `keys_url`. Update it when the issuer rotates its key.'),
      ca_file: path().optional().meta({
        description: "The CA certificates of the issuer's HTTPS server.",
        defaultText: 'the public CAs',
      }),
      claims: claims.describe(
        'The exact values that the JWT must have, nested as in the JWT. Put numbers in quotes. A list ' +
          "gives alternative values. If the JWT's claim is itself a list, it must contain one of your " +
          'values. At least one claim must identify your account, project or role. `iss`, `aud`, `jti` ' +
          'and the time claims are not allowed.',
      ),
      names: oneOrList(namePattern())
        .refine((all) => all.length <= maxNames, `expected at most ${maxNames} patterns`)
        .describe('Globs for the names that need a JWT.'),
      identity: shortText('a template in quotes, such as "{{ claims.sub }}.example.net"').describe(
        "A template with the variable `claims`, which must yield the machine's name. Use a claim that " +
          'differs for each machine.',
      ),
    },
    { error: ({ input }) => expectedButGot('a map with name, issuer, claims, names and identity', input) },
  )
  .superRefine(({ issuer, keys_url: url, keys_file: file, ca_file: ca }, context) => {
    const reject = (key: string, message: string) =>
      context.addIssue({ code: 'custom', path: [key], message });
    if (url !== undefined && file !== undefined)
      reject('keys_file', 'expected one of keys_url and keys_file, got both');
    if (ca !== undefined && file !== undefined) reject('ca_file', 'does not apply to keys_file');
    if (url === undefined && file === undefined && !isSafeKeysUrl(issuer))
      reject('issuer', `expected ${expectedUrl}, unless keys_url or keys_file is set`);
  });

export const joinField = listOf(rule)
  .max(maxRules, `expected at most ${maxRules} rules`)
  .superRefine((rules, context) => {
    const names = new Set<string>();
    for (const [index, { name }] of rules.entries()) {
      const message = `expected a unique name, but an earlier rule is also named ${name}`;
      if (names.has(name)) context.addIssue({ code: 'custom', path: [index, 'name'], message });
      names.add(name);
    }
  })
  .default([]);

export function joinWarnings(rules: readonly JoinRuleSettings[], env: NodeJS.ProcessEnv): string[] {
  return rules.flatMap(({ name, issuer, keys_url: url = issuer, keys_file: file }) => {
    const proxy = file === undefined ? proxyVariableFor(new URL(url), env) : undefined;
    if (proxy === undefined) return [];
    return `${proxy} is ignored: the join rule ${name} fetches its keys directly; if that fails, use keys_file`;
  });
}
