// A fake helper that records its inputs and returns a scripted reply.

import type {
  AskOptions,
  Helper,
  HelperInput,
  HelperReply,
} from '../../../services/provisioner/model/helper.ts';

export class FakeHelper implements Helper {
  readonly inputs: HelperInput[] = [];
  /** Produces the reply. Replace it to make the helper fail or block. */
  answer: (signal: AbortSignal, options: AskOptions) => Promise<HelperReply> = async (_signal, options) => {
    options.onStart?.();
    return helperReply();
  };

  ask(input: HelperInput, signal: AbortSignal, options: AskOptions = {}): Promise<HelperReply> {
    this.inputs.push(input);
    return this.answer(signal, options);
  }

  /** Sets the reply for all nodes. */
  replies(reply: Partial<HelperReply>): void {
    this.answer = async (_signal, options) => {
      options.onStart?.();
      return helperReply(reply);
    };
  }
}

/** Returns a reply that configures the node, with the given overrides. */
export function helperReply(reply: Partial<HelperReply> = {}): HelperReply {
  return {
    defer: false,
    shutdown: false,
    msg: '',
    key: undefined,
    certificate: '',
    ca: '',
    ssldir: '',
    upgrade: '',
    configuration: new Map([['plugin.choria.server.provision', 'false']]),
    actionPolicies: new Map(),
    opaPolicies: new Map(),
    files: [],
    directories: [],
    retryAfterMs: undefined,
    ...reply,
  };
}
