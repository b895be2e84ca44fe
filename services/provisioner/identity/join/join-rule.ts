// Applies one join rule to verified claims: the required values, and the name that follows from them.

import { type Identity, parseIdentity } from '../../../../shared/model/identity.ts';
import { matchesNamePattern } from '../../../../shared/model/name-pattern.ts';
import { type ParsedTemplate, parseTemplate, renderTemplate } from '../../content/profiles/liquid/engine.ts';
import { describeError } from '../../content/profiles/liquid/errors.ts';
import { RenderBudget } from '../../content/profiles/liquid/render-budget.ts';
import { claimAt, flattenConditions } from '../../model/claim-conditions.ts';
import type { JoinFailure, JoinRuleSettings } from '../../model/join.ts';
import type { KeyCache } from './key-cache.ts';
import { quote } from './verify-jwt.ts';

export class JoinRule {
  readonly settings: JoinRuleSettings;
  readonly keys: KeyCache;
  readonly #template: ParsedTemplate;

  /** @throws Error if the template is invalid */
  constructor(settings: JoinRuleSettings, keys: KeyCache) {
    this.settings = settings;
    this.keys = keys;
    this.#template = parseNameTemplate(settings.identity);
  }

  covers(identity: Identity): boolean {
    return this.settings.names.some((pattern) => matchesNamePattern(pattern, identity));
  }

  /** Returns undefined if the claims entitle a machine to the name. */
  check(identity: Identity, claims: unknown): JoinFailure | undefined {
    return this.#checkValues(claims) ?? this.#checkName(identity, claims);
  }

  #checkValues(claims: unknown): JoinFailure | undefined {
    const { name, issuer, claims: required } = this.settings;
    for (const { path, values } of flattenConditions({ ...required, iss: [issuer] })) {
      const found = claimAt(claims, path);
      if (textsOf(found).some((each) => values.includes(each))) continue;
      const wanted = values.length === 1 ? quote(values[0]) : `one of ${quote(values)}`;
      const message = `the claim ${path.join('.')} of the machine's JWT is ${quote(found)}, but the rule ${name} requires ${wanted}`;
      return { reason: 'JOIN_CLAIM_MISMATCH', message };
    }
    return undefined;
  }

  #checkName(identity: Identity, claims: unknown): JoinFailure | undefined {
    const { name, identity: text } = this.settings;
    try {
      const derived = renderTemplate(this.#template, { claims }, 'name', new RenderBudget()).trim();
      if (parseIdentity(derived) === identity) return undefined;
      const message = `the rule ${name} derives the name ${quote(derived)} from the JWT, but the machine is named ${identity}`;
      return { reason: 'JOIN_NAME_MISMATCH', message };
    } catch (error) {
      const message = `the rule ${name} cannot derive a name from the JWT: ${describeError(error, text, 'RENDER').message}`;
      return { reason: 'JOIN_NAME_MISMATCH', message };
    }
  }
}

/** A list, such as a machine's groups, has a required value if one of its items does. */
function textsOf(claim: unknown): string[] {
  const items: unknown[] = Array.isArray(claim) ? claim : [claim];
  return items.filter((item) => item !== undefined && typeof item !== 'object').map(String);
}

function parseNameTemplate(text: string): ParsedTemplate {
  let template: ParsedTemplate;
  try {
    template = parseTemplate(text);
  } catch (cause) {
    const { message, detail = message } = describeError(cause, text, 'PARSE');
    throw new Error(detail, { cause });
  }
  const unknown = template.references.find(({ name }) => name !== 'claims');
  if (unknown !== undefined)
    throw new Error(`undefined variable: ${unknown.name}; the only variable is claims`);
  if (template.references.length === 0 && parseIdentity(text) === undefined)
    throw new Error('expected a name, or a template such as "{{ claims.sub }}.example.net"');
  return template;
}
