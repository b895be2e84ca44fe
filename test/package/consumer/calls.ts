// A user's module that makes each kind of call, and returns what it saw. It must compile without Node.js types.

import { type ConnectOptions, connect, positionFile, SettingsError, SlipwayError } from 'slipway';

/** Describes the error with which an action fails. */
async function failureOf(action: () => unknown): Promise<object> {
  try {
    return { result: await action() };
  } catch (error) {
    if (error instanceof SlipwayError) return { code: error.code };
    return { isSettingsError: error instanceof SettingsError, message: String(error) };
  }
}

export async function makeCalls(options: ConnectOptions, positionPath: string): Promise<object> {
  const client = connect(options);
  const unreachable = connect({ ...options, provisioner: '127.0.0.1:1' });
  try {
    const paused = await client.pause(positionPath);
    const resumed = await client.resume();
    // @ts-expect-error The types are exact, not `any`.
    paused.puase;
    let event: object | undefined;
    // The file does not exist yet.
    const position = positionFile(positionPath);
    const saved = await position.load();
    for await (const each of client.events({ position: 'earliest' })) {
      if (each.type !== 'PAUSED') continue;
      event = { type: each.type, hasDate: each.time instanceof Date };
      break;
    }
    await position.save({ logId: 'log', sequence: 1 });
    return {
      paused: paused.pause?.paused,
      resumed: resumed.pause?.paused,
      event,
      positions: [saved ?? 'none', await position.load()],
      unknownHost: await failureOf(() => client.host('unknown.example')),
      unreachable: await failureOf(() => unreachable.status()),
      missingKey: await failureOf(() => connect({ ...options, tlsKey: '/missing.pem' }).status()),
      missingContext: await failureOf(() => connect({ context: 'missing' }).status()),
    };
  } finally {
    client.close();
    unreachable.close();
  }
}
