// Digests the inputs of an assessment, so that a stored one can be validated without evaluating the node.

import { hash } from 'node:crypto';
import type { Identity } from '../../../../shared/model/identity.ts';
import { hostCoveredBy, type Issuer } from '../../content/certificates/issuer.ts';
import { ProfileDigests, type UsedParts } from '../../content/profiles/node-digest.ts';
import type { ProfileReads, ProfileSet } from '../../content/profiles/profile-set.ts';
import { allRows } from '../../content/profiles/rows.ts';
import { currentFallback } from '../../model/agent-upgrade.ts';
import type { Binding } from '../../model/binding.ts';
import { lastFailedUpdate } from '../../model/failed-update.ts';
import type { AssessedInputs, NodeRecord } from '../../model/node-record.ts';
import type { Authorities } from '../../model/update-changes.ts';
import type { StoredDeliveries } from '../deliveries/deliveries.ts';

export interface BasisOptions {
  /** Returns the release and the settings that affect assessments, as JSON data. All members must have the same. */
  readonly settings: () => unknown;
  readonly profiles: { readonly current: ProfileSet } | undefined;
  readonly issuer: Pick<Issuer, 'authorities' | 'serviceHosts'> | undefined;
  readonly deliveries: Pick<StoredDeliveries, 'key'>;
  readonly bindingOf: (identity: Identity) => Binding | undefined;
  readonly logId: () => string;
}

interface SiteInputs {
  /** It is keyed, so that no node's digest can be used to guess a secret or a cell. */
  readonly digest: string;
  readonly set: ProfileSet | undefined;
  readonly authorities: Authorities;
  /** They differ between members, so they count only for a node that has a certificate for one. */
  readonly serviceHosts: readonly string[];
}

/** How often assessments ask a remote signer for its CA. */
const authorityTtlMs = 300_000;
// A node with longer lookups depends on all rows instead, which keeps its record small.
/** The characters of one node's recorded lookups in the data file. @limit profiles The node depends on all rows. */
const maxLookupCharacters = 2_000;
const digestLength = 16;

export class BasisSource {
  readonly #options: BasisOptions;
  #last: Basis | undefined;

  constructor(options: BasisOptions) {
    this.#options = options;
  }

  /** Returns the same object until the site changes. @throws the store's error */
  async current(): Promise<Basis> {
    const { settings, profiles, issuer, deliveries, bindingOf, logId } = this.#options;
    const key = await deliveries.key();
    const authorities = (await issuer?.authorities({ maxAgeMs: authorityTtlMs })) ?? {};
    const digest = hash('sha256', JSON.stringify([key.reveal(), logId(), authorities, settings()]));
    const site = { digest, set: profiles?.current, authorities, serviceHosts: issuer?.serviceHosts() ?? [] };
    if (this.#last === undefined || !isSame(this.#last.site, site)) this.#last = new Basis(site, bindingOf);
    return this.#last;
  }
}

function isSame(one: SiteInputs, other: SiteInputs): boolean {
  return (
    one.digest === other.digest &&
    one.set === other.set &&
    one.serviceHosts.join() === other.serviceHosts.join()
  );
}

/** A snapshot of the site-wide inputs of assessments. */
export class Basis {
  readonly site: SiteInputs;
  readonly #profiles: ProfileDigests | undefined;
  readonly #bindingOf: BasisOptions['bindingOf'];

  constructor(site: SiteInputs, bindingOf: BasisOptions['bindingOf']) {
    this.site = site;
    this.#profiles = site.set && new ProfileDigests(site.set);
    this.#bindingOf = bindingOf;
  }

  /** Returns true if an evaluation would repeat the record's assessment. Call it only on the node's owner, which has its binding. */
  supports(record: NodeRecord): boolean {
    const inputs = record.assessment?.inputs;
    return inputs !== undefined && inputs.digest === this.#digest(record, inputs);
  }

  /** Returns undefined if the evaluation cannot be reused. */
  inputsOf(record: NodeRecord, { profile, lookups, isVolatile }: ProfileReads): AssessedInputs | undefined {
    if (isVolatile) return undefined;
    const kept = [...lookups].join().length > maxLookupCharacters ? [allRows] : [...lookups];
    const used = { ...(profile !== undefined && { profile }), ...(kept.length > 0 && { lookups: kept }) };
    return { ...used, digest: this.#digest(record, used) };
  }

  /**
   * Returns the node's own inputs as text. Reading its deliveries would take a query, so their causes stand in for them:
   * only a run, a retirement or a newly reported installation changes a delivery or its facts.
   */
  nodeInputsOf(record: NodeRecord): string {
    const { run, update, renewal, certificates = [] } = record;
    const binding = this.#bindingOf(record.identity);
    return JSON.stringify([
      [record.identity, record.labels, record.version, record.profile, record.retiredAt],
      [record.installation, record.confirmed?.runId, record.updatedBy, record.lastDelivered],
      [run?.runId, run?.outcome, update?.runId, update?.state, renewal?.runId, renewal?.state],
      [lastFailedUpdate(record)?.runId, currentFallback(record)?.runId],
      [
        binding?.nodeKey,
        binding?.tpm?.ekSha256,
        binding?.tpm?.certified,
        binding?.join?.rule,
        binding?.join?.claimsJson,
      ],
      certificates.map(({ names }) => names.some((name) => hostCoveredBy(name, this.site.serviceHosts))),
    ]);
  }

  #digest(record: NodeRecord, used: UsedParts): string {
    const profiles = JSON.stringify(this.#profiles?.of(record.identity, used) ?? null);
    return hash('sha256', this.site.digest + this.nodeInputsOf(record) + profiles, 'base64url').slice(
      0,
      digestLength,
    );
  }
}
