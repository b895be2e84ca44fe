// The type of the function through which a command calls a service.

import type { Method } from '../../client/transport.ts';

/** Makes a unary call, by default with the `--timeout` deadline. Throws CommandError if it fails. */
export type Call = <Req, Res>(
  method: Method<Req, Res>,
  request: NoInfer<Req>,
  timeoutMs?: number,
) => Promise<Res>;
