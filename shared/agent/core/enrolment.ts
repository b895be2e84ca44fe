// Tracks the enrolment of one boot: which site may call the node without a proof.

import type { NodeKeyProof } from '../../trust/node-key.ts';
import type { CaPins, Enrolment, NodeKey } from '../state/node-key.ts';
import type { Caller } from './call.ts';

export class BootEnrolment {
  /** Shows that this boot belongs to the node key. */
  readonly proof: NodeKeyProof;
  readonly #key: NodeKey;
  readonly #pins: CaPins | undefined;

  /** @param pins from the node's token; undefined if it has none */
  constructor(key: NodeKey, certificateSha256: string, pins: CaPins | undefined) {
    this.proof = key.prove(certificateSha256);
    this.#key = key;
    this.#pins = pins;
  }

  /** Undefined if the node has never been enrolled, or has since been given a token that names another CA. */
  get current(): Enrolment | undefined {
    const { enrolment } = this.#key;
    const pins = this.#pins ?? enrolment;
    const isSameCa = pins?.caSha256 === enrolment?.caSha256 && pins?.caKeySha256 === enrolment?.caKeySha256;
    return isSameCa ? enrolment : undefined;
  }

  /** Returns true if an admitted call changes the enrolment. */
  isChangedBy({ site, enrolment }: Caller): boolean {
    const { current } = this;
    return enrolment !== undefined && (current?.site !== site || current.isBound !== (enrolment === 'bound'));
  }

  /** Stores the enrolment that an admitted call announces. Calls must not overlap. */
  async record(caller: Caller): Promise<void> {
    const { caSha256 = '', caKeySha256 = '' } = this.#pins ?? this.current ?? {};
    await this.#key.save({ site: caller.site, isBound: caller.enrolment === 'bound', caSha256, caKeySha256 });
  }
}
