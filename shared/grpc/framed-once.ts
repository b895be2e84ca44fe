// One message to many streams, without a copy for each. grpc-js copies a message to put its length before it; copies of
// 60 kB for a hundred readers count towards V8's limit and have the whole heap collected twice as often. This rests on
// serializeMessage, which grpc-js does not promise to keep: without it each stream gets its copy again, and
// test/integration/grpc-framed-once.test.ts fails.

import { ServerInterceptingCall, type ServerInterceptor } from '@grpc/grpc-js';

/**
 * Makes an interceptor, which must be a server's first. It is for streams whose messages are given as bytes that nobody
 * changes afterwards, and that mean the same on every stream; other calls are left as they are.
 */
export function framedOnce(): ServerInterceptor {
  const frames = new WeakMap<Buffer, Buffer>();
  return ({ responseStream }, call) => {
    if (responseStream && 'serializeMessage' in call && typeof call.serializeMessage === 'function') {
      const frame: (message: unknown) => Buffer = call.serializeMessage.bind(call);
      call.serializeMessage = (message: unknown) => {
        if (!Buffer.isBuffer(message)) return frame(message);
        const framed = frames.get(message) ?? frame(message);
        frames.set(message, framed);
        return framed;
      };
    }
    return new ServerInterceptingCall(call);
  };
}
