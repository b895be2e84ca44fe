// Builds the parts that bind names to node keys, apart from those that need the scheduler.

import { repeat } from '../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { StartError } from '../../../../shared/process/start-error.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { TokenTrust } from '../../cycle/run/token-check.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import { isEmptyStore, type NodeKeysMode } from '../../model/binding.ts';
import type { RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { RecordedEventSource } from '../../state/records/node-records.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { Bindings, findBoundName } from './bindings.ts';
import { Enroller, type EnrollerOptions } from './enroller.ts';
import { EnrolmentSwitch } from './enrolment-switch.ts';
import { Gate } from './gate.ts';
import { KeyRefusals } from './key-refusals.ts';
import { BindingPublisher } from './publisher.ts';
import { Reservations } from './reservations.ts';
import { pruneUses } from './token-uses.ts';
import { UnknownNodes } from './unknown-nodes.ts';

export interface NodeKeysOptions extends Pick<Runtime, 'clock' | 'log' | 'events' | 'signal'> {
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly mode: NodeKeysMode;
  readonly closesEmptyStore?: boolean;
  readonly tpms?: EnrollerOptions['tpms'];
  readonly joinRules?: EnrollerOptions['joinRules'];
  readonly store: KeyedStore;
  readonly maxCount: number;
  /** Set in a cluster. */
  readonly membership: { readonly hasLease: boolean } | undefined;
  readonly eventLog: Pick<RecordedEventSource, 'position' | 'committed' | 'onCommitted'>;
  readonly trust: TokenTrust;
  readonly recordOf: RecordOf;
  readonly onClaim?: NonNullable<EnrollerOptions['onClaim']>;
  readonly refusals: SiteRefusals;
  readonly metrics: Metrics;
}

interface NodeKeysStatus {
  readonly mode: string;
  readonly enrolmentClosed: boolean;
  readonly storeIsNew?: true;
  readonly storeIsLost?: true;
}

const pruneIntervalMs = 3_600_000;
const unknownNodesPollMs = 5_000;

export class NodeKeys {
  readonly mode: NodeKeysMode;
  readonly tpms: EnrollerOptions['tpms'];
  readonly joinRules: EnrollerOptions['joinRules'];
  readonly bindings: Bindings;
  readonly reservations: Reservations;
  readonly publisher: BindingPublisher;
  readonly enrolmentSwitch: EnrolmentSwitch;
  readonly keyRefusals: KeyRefusals;
  readonly unknownNodes: UnknownNodes;
  readonly enroller: Enroller;
  readonly gate: Gate;
  readonly #options: NodeKeysOptions;

  constructor(options: NodeKeysOptions) {
    const { mode, membership, eventLog, refusals, metrics } = options;
    const reservations = new Reservations(options.clock, (identity) => this.publisher.changed(identity));
    const bindings: Bindings = new Bindings({
      ...options,
      hasLease: () => membership?.hasLease ?? true,
      logId: () => eventLog.position().logId,
      onChange: (identity) => {
        const { nodeKey, retired } = bindings.get(identity) ?? {};
        if (nodeKey !== undefined && retired === undefined) refusals.own.remove(identity, nodeKey);
        reservations.release(identity);
        this.publisher.changed(identity);
      },
    });
    const enrolmentSwitch = new EnrolmentSwitch({ ...options, logId: () => eventLog.position().logId });
    const unknownNodes = new UnknownNodes({
      ...options,
      bindings,
      mayLackNodes: () => enrolmentSwitch.mayLackNodes,
    });
    const keyRefusals = new KeyRefusals({ ...options, bindings, unknownNodes });
    // A commit checks the log's head. A single provisioner's log changes its ID only at start.
    const verifyStore = async () => membership && (await eventLog.committed());
    this.#options = options;
    this.mode = mode;
    this.tpms = options.tpms;
    this.joinRules = options.joinRules;
    this.bindings = bindings;
    this.reservations = reservations;
    this.enrolmentSwitch = enrolmentSwitch;
    this.keyRefusals = keyRefusals;
    this.unknownNodes = unknownNodes;
    this.publisher = new BindingPublisher({ ...options, bindings, reservations });
    this.enroller = new Enroller({
      ...options,
      bindings,
      reservations,
      enrolmentSwitch,
      verifyStore,
      refusals: keyRefusals,
    });
    this.gate = new Gate({ ...options, bindings, reservations, refusals: keyRefusals });
    let { logId } = eventLog.position();
    eventLog.onCommitted(() => {
      if (logId === eventLog.position().logId) return;
      logId = eventLog.position().logId;
      void bindings.repair();
    });
    metrics.gauge({
      name: 'bindings',
      help: 'Names of this provisioner that are bound to a node key or retired.',
      read: () => bindings.all.size,
    });
    metrics.gauge({
      name: 'enrolment_closed',
      help: '1 if no new node can enrol until an operator opens enrolment, otherwise 0.',
      read: () => Number(enrolmentSwitch.isClosed),
    });
    options.signal.addEventListener('abort', () => reservations.close());
  }

  /** Returns undefined if node_keys is off. */
  status(): NodeKeysStatus | undefined {
    if (this.mode === 'off') return undefined;
    const { closure, isClosed } = this.enrolmentSwitch;
    return {
      mode: this.mode,
      enrolmentClosed: isClosed,
      ...(isEmptyStore(closure) && { storeIsNew: true }),
      ...(closure === 'LOST' && { storeIsLost: true }),
    };
  }

  /** Returns false if node_keys is off, because such a site is never opened. @throws the store's error */
  async isStoreRestored(): Promise<boolean> {
    return this.mode !== 'off' && (await this.enrolmentSwitch.isRestored());
  }

  start(): void {
    if (this.mode === 'off') return;
    this.enrolmentSwitch.watch();
    // The site's problems report a failing store.
    void repeat(this.#options, { everyMs: unknownNodesPollMs }, () =>
      this.unknownNodes.poll().catch(() => {}),
    );
    void repeat(this.#options, { everyMs: pruneIntervalMs, waitsFirst: true }, () => this.#pruneUses());
  }

  async #pruneUses(): Promise<void> {
    const { store, clock, log } = this.#options;
    await pruneUses(store, clock.now()).catch((error: unknown) =>
      log.warn(
        { event: 'token_uses_not_pruned', why: messageOf(error) },
        'cannot delete the uses of expired tokens; retrying in an hour',
      ),
    );
  }
}

/** @throws StartError if node_keys is off although names are bound, which is most likely a lost setting */
export async function checkNodeKeysMode(mode: NodeKeysMode, store: KeyedStore): Promise<void> {
  const bound = mode === 'off' ? await findBoundName(store) : undefined;
  if (bound === undefined) return;
  throw new StartError(
    `node_keys is off, but names are bound to node keys, for example ${bound}; set it to optional or required. To turn it off, first run "slipway identity forget" for every bound name`,
  );
}
