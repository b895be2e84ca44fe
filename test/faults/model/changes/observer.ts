// Enters the site's writes, events, deliveries and hook runs in the ledger, and applies the rules to each.

import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.ts';
import { type Change, changeSchema } from '../../../../services/provisioner/updates/changes/change.ts';
import {
  changeIdOf,
  historySchema,
} from '../../../../services/provisioner/updates/revisions/revision-store.ts';
import { type Rollout, rolloutSchema } from '../../../../services/provisioner/updates/rollouts/rollout.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { type Content, failsOn, isRejected, isSame, profileOf } from './content.ts';
import { checkUpdate, isFrozen } from './delivery-rules.ts';
import { checkAwaited } from './failure-rules.ts';
import { type Delivery, type Intent, type Ledger, nameOf } from './ledger.ts';
import { checkAutomaticUndo, checkMissingUndo, checkUndoTarget } from './undo-rules.ts';

export class Observer {
  /** Each change and rollout as it was last written. */
  readonly changes = new Map<string, Change>();
  readonly rollouts = new Map<string, Rollout>();
  /** The updates that have started and have no result, by run. */
  readonly updates = new Map<string, { readonly identity: string } & NonNullable<Delivery['update']>>();
  /** The nodes that an operator has updated outside any change. */
  readonly directlyUpdated = new Set<string>();
  readonly #ledger: Ledger;
  readonly #memberOf: (instance: string) => string | undefined;

  constructor(ledger: Ledger, memberOf: (instance: string) => string | undefined) {
    this.#ledger = ledger;
    this.#memberOf = memberOf;
  }

  onStored(space: string, value: unknown): void {
    if (space === 'changes') this.#onChange(changeSchema.parse(value));
    if (space === 'rollouts') this.#onRollout(rolloutSchema.parse(value));
    const latest = space === 'site' ? historySchema.safeParse(value).data?.publications[0] : undefined;
    const intent = latest && this.#ledger.intents.get(changeIdOf(latest));
    if (intent !== undefined && intent !== this.#ledger.current) this.#onPublication(intent);
  }

  onEvent(event: ProvisioningEvent): void {
    const ledger = this.#ledger;
    if (event.type === 'STEP_COMPLETED' || event.type === 'NODE_CHANGED') return;
    const { type, identity, state, outcome, reason } = Object(event);
    ledger.note(`    ${[type, identity, state, outcome, reason].filter(Boolean).join(' ')}`);
    if (event.type === 'UPDATE_STARTED') {
      const change = ledger.intents.get(this.rollouts.get(event.rollout ?? '')?.change ?? '');
      ledger.require(
        change !== undefined || this.directlyUpdated.has(identity),
        `no change has requested the update of ${identity}`,
      );
      if (change)
        this.updates.set(event.runId, { identity, change, revisionId: withoutSecrets(event.revision) });
    }
    if (event.type === 'RUN_FINISHED') ledger.lastOutcomes.set(identity, outcome);
    if (event.type === 'RUN_FINISHED' && outcome === 'DEFERRED' && !ledger.deferredAt.has(identity))
      ledger.deferredAt.set(identity, ledger.now);
    if (event.type === 'NODE_CONFIRMED') ledger.confirmedAt.set(identity, ledger.now);
    if ([type, state, outcome].some((each) => each?.endsWith('FAILED'))) this.#onReport(Object(event).runId);
    const isResult = event.type === 'UPDATE_CONFIRMED' || event.type === 'UPDATE_FAILED';
    if (isResult || (event.type === 'UPDATE_FINISHED' && event.state !== 'SENT')) {
      this.updates.delete(event.runId);
      for (const each of ledger.deliveries) if (each.runId === event.runId) each.hasEnded = true;
    }
  }

  onConfigure(identity: string, runId: string, content: Content): void {
    const ledger = this.#ledger;
    if (ledger.deliveries.some((each) => each.runId === runId && isSame(each.content, content))) return;
    const update = this.updates.get(runId);
    const admittedBy = update ? undefined : this.#admitting(identity, content);
    const delivery = { identity, runId, content, at: ledger.now, update, admittedBy };
    ledger.note(`  ${update ? nameOf(update.change) : 'a run'} sends ${identity} ${JSON.stringify(content)}`);
    if (update !== undefined) checkUpdate(ledger, delivery, update.change);
    const last = ledger.deliveriesTo(identity).at(-1);
    const isRetry = !update && last?.hook?.hasPassed === false && !isSame(last.content, content);
    ledger.reach('a machine that backs off gets new content', isRetry);
    for (const earlier of ledger.deliveriesTo(identity)) earlier.hasEnded = true;
    ledger.deliveries.push(delivery);
  }

  /** Runs a node's hook on the files of its disk, and returns its output if it fails. */
  runHook(identity: string): string | undefined {
    const ledger = this.#ledger;
    const content = ledger.onDisk(identity);
    const hasPassed = !failsOn(identity, content);
    const delivery = ledger.deliveriesTo(identity).findLast((each) => isSame(each.content, content));
    ledger.note(`  the hook of ${identity} ${hasPassed ? 'passes' : 'fails'}`);
    ledger.require(delivery !== undefined, `${identity} has files that were never sent`);
    if (delivery !== undefined) this.#onResult(delivery, hasPassed);
    return hasPassed ? undefined : 'the configuration is invalid';
  }

  onRejected(identity: string, runId: string): void {
    const ledger = this.#ledger;
    const delivery = ledger.deliveries.findLast((each) => each.runId === runId);
    ledger.note(`  ${identity} rejects its payload`);
    ledger.require(isRejected(delivery?.content.config), `${identity} has rejected a valid payload`);
    if (delivery !== undefined) this.#onResult(delivery, false);
  }

  #onResult(delivery: Delivery, hasPassed: boolean): void {
    const { identity, update, admittedBy, hook } = delivery;
    if (hook !== undefined) return;
    delivery.hook = { hasPassed, at: this.#ledger.now };
    if (admittedBy !== undefined) checkAwaited(this.#ledger, delivery, admittedBy);
    if (!hasPassed && update !== undefined) this.#onFailure(identity, update.change);
  }

  #onReport(runId: string): void {
    const { deliveries, now } = this.#ledger;
    for (const each of deliveries)
      if (each.runId === runId && each.hook?.hasPassed === false) each.reportedAt ??= now;
  }

  /** Returns the latest change if the machine was there when it published, and had not been sent this content last. */
  #admitting(identity: string, content: Content): Intent | undefined {
    const ledger = this.#ledger;
    const latest = ledger.publications.at(-1);
    if (latest === undefined || (ledger.bootedAt.get(identity) ?? 0) > latest.at) return undefined;
    if (content.config !== ledger.wanted(latest.intent.revision, identity).config) return undefined;
    const before = ledger.deliveriesTo(identity).findLast(({ at }) => at < latest.at);
    return before !== undefined && isSame(before.content, content) ? undefined : latest.intent;
  }

  #onFailure(identity: string, change: Intent): void {
    const ledger = this.#ledger;
    const passed = ledger.deliveriesOf(change).filter(({ hook }) => hook?.hasPassed);
    if (passed.some((each) => profileOf(each.identity) === profileOf(identity))) return;
    ledger.reach('the first node of a second profile fails', passed.length > 0);
    ledger.reach('a first node fails although more failures are allowed', change.options.maxFailures > 1);
  }

  #onChange(change: Change): void {
    const ledger = this.#ledger;
    const before = this.changes.get(change.id);
    this.changes.set(change.id, change);
    const intent = ledger.intents.get(change.id) ?? this.#automaticUndo(change);
    intent.withdraws = change.undo?.withdraws;
    if (before !== undefined && before.driver !== change.driver) {
      intent.wasTakenOver = true;
      const isOther = this.#memberOf(before.driver) !== this.#memberOf(change.driver);
      ledger.reach('the other member takes over a change', isOther);
    }
    if (before?.phase === change.phase) return;
    ledger.note(`  ${nameOf(change)} is ${change.phase} ${change.stop?.reason ?? change.undoDeclined ?? ''}`);
    if (change.phase === 'SELECTING' && change.publication !== 'NEW') this.#onAccepted(intent);
    if (change.phase !== 'ENDED') return;
    intent.endedAt = ledger.now;
    checkMissingUndo(ledger, intent);
  }

  #automaticUndo({ id, revision: revisionId, undo }: Change): Intent {
    const ledger = this.#ledger;
    const undone = ledger.intents.get(undo?.of ?? '');
    const { revision } = [...ledger.intents.values()].find((each) => each.revisionId === revisionId) ?? {};
    if (undone === undefined || revision === undefined) throw new Error(`nobody has asked for change ${id}`);
    const options = { ...undone.options, force: false, undoOnFailure: false };
    const intent = {
      id,
      at: ledger.now,
      revision,
      revisionId,
      options,
      undo: { of: undone.id, isAutomatic: true },
    };
    ledger.intents.set(id, intent);
    return intent;
  }

  #onPublication(intent: Intent): void {
    const ledger = this.#ledger;
    const undone = ledger.intents.get(intent.undo?.of ?? '');
    ledger.note(`  ${nameOf(intent)} publishes ${JSON.stringify(intent.revision)}`);
    ledger.require(!ledger.accepted.includes(intent), `${nameOf(intent)} has published twice`);
    if (undone) checkUndoTarget(ledger, undone, intent.revision);
    if (undone && intent.undo?.isAutomatic) checkAutomaticUndo(ledger, intent, undone);
    const isBooting = ({ identity, content, update, hook }: Delivery) =>
      !update && !hook && !isSame(content, ledger.wanted(intent.revision, identity));
    ledger.reach(
      'a machine is in its first configuration during a publication',
      !intent.scope && ledger.deliveries.some((each) => !each.hasEnded && isBooting(each)),
    );
    ledger.publications.push({ intent, at: ledger.now });
    this.#onAccepted(intent);
  }

  #onAccepted(intent: Intent): void {
    const ledger = this.#ledger;
    ledger.accepted.push(intent);
    ledger.reach(
      'a change starts while another updates a node of its profiles',
      !intent.scope && ledger.running.length > 0,
    );
  }

  #onRollout(rollout: Rollout): void {
    const ledger = this.#ledger;
    const before = this.rollouts.get(rollout.id);
    this.rollouts.set(rollout.id, rollout);
    const name = `the rollout of ${nameOf({ id: rollout.change ?? '' })}`;
    const change = ledger.intents.get(rollout.change ?? '');
    if (change !== undefined) change.stopReason = rollout.stop?.reason;
    for (const { node } of rollout.recent.slice(before?.recent.length)) {
      if (node === undefined) continue;
      const { identity, result, reason } = node;
      ledger.note(`  ${name} has ${identity} ${result} ${reason}`);
      if (change !== undefined && reason === 'ABSENT') ledger.absences.push({ identity, change });
      const wasAbsent = before?.recent.some(
        (each) => each.node?.identity === identity && each.node.reason === 'ABSENT',
      );
      ledger.reach('an absent node receives a change', result === 'SUCCEEDED' && wasAbsent === true);
      const wasSent = ledger
        .deliveriesTo(identity)
        .some(({ update }) => update?.change.id === rollout.change);
      ledger.require(
        result !== 'FAILED' || wasSent || !isFrozen(ledger, identity),
        `${name} fails on the frozen node ${identity}`,
      );
    }
    if (before?.state !== rollout.state)
      ledger.note(`  ${name} is ${rollout.state} ${rollout.stop?.reason ?? ''}`);
  }
}
