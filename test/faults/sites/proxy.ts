// A fault proxy for one test.

import { onTestFinished } from 'vitest';
import { FaultProxy, type FaultProxyOptions } from '../../support/fault-proxy.ts';

/** Starts a proxy and closes it after the test. */
export async function startProxy(options: FaultProxyOptions): Promise<FaultProxy> {
  const proxy = await FaultProxy.start(options);
  onTestFinished(() => proxy[Symbol.asyncDispose]());
  return proxy;
}
