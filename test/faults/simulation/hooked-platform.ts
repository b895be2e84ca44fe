// A mock platform with a hook for the TLS certificate, which a test can make fail.

import {
  MockPlatform,
  type MockPlatformOptions,
} from '../../../services/mock-node/platform/mock-platform.js';
import type { NodeStore } from '../../../shared/agent/state/node-store.js';
import { acceptedUpdate, dropUpdate } from '../../../shared/agent/state/update.js';

interface Options extends MockPlatformOptions {
  readonly hookFails: () => boolean;
}

export class HookedPlatform extends MockPlatform {
  readonly #options: Options;

  constructor(options: Options) {
    super(options);
    this.#options = options;
  }

  override async activate(store: NodeStore, provisioningByDefault: boolean): Promise<boolean> {
    const { hookFails, clock } = this.#options;
    const update = acceptedUpdate(store.state);
    if (hookFails() && update?.files.some(({ path }) => path.endsWith('tls/cert.pem'))) {
      const activationFailure = { runId: update.runId, message: 'the hook failed' };
      await store.save((state) => ({ ...dropUpdate(state, clock.now()), activationFailure }));
    }
    return await super.activate(store, provisioningByDefault);
  }
}
