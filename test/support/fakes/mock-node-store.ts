// A node store that starts with the mock node's platform, for tests of the on-disk format.

import { MockPlatform } from '../../../services/mock-node/platform/mock-platform.ts';
import {
  NodeStore,
  type NodeStoreOptions,
  type StartResult,
} from '../../../shared/agent/state/node-store.ts';
import { FakeClock } from './fake-clock.ts';

export class MockNodeStore extends NodeStore {
  readonly #platform: MockPlatform;

  constructor(options: NodeStoreOptions) {
    super(options);
    this.#platform = new MockPlatform({
      ...options,
      upgradable: false,
      upgradeTimeMs: 0,
      clock: new FakeClock(),
    });
  }

  start(provisioningByDefault: boolean, now: number): Promise<StartResult> {
    return this.open(
      () => this.#platform.activate(this, provisioningByDefault),
      () => now,
    );
  }
}
