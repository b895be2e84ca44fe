// Parses and formats the fault syntax: a comma-separated list of
// `[IDENTITY/]RPC:KIND[:VALUE][:PROBABILITY][:xTIMES]`.

import { status } from '@grpc/grpc-js';
import { durationMs, formatDuration } from '../../../shared/config/durations.ts';
import { suggestion } from '../../../shared/config/nearest.ts';
import { messageOf } from '../../../shared/errors.ts';
import { quote } from '../../../shared/text.ts';
import {
  activationWord,
  type Effect,
  effectKinds,
  type Fault,
  onlyFor,
  rpcWords,
  runKinds,
} from './fault.ts';

/** An item is not a valid fault. The message quotes it, describes the expected form and may suggest a fix. */
class FaultSyntaxError extends Error {
  override readonly name = 'FaultSyntaxError';
}

/** Longer than any timeout, and short enough for a timer. */
const maxDelayMs = 86_400_000;

const syntax = '[IDENTITY/]RPC:KIND[:VALUE][:PROBABILITY][:xTIMES]';

type ErrorCode = Extract<Effect, { readonly kind: 'error' }>['code'];

const errorCodes = Object.keys(status).filter(
  (name): name is ErrorCode => /^[A-Z_]+$/.test(name) && name !== 'OK',
);

export interface ParsedFaults {
  readonly faults: readonly Fault[];
  /** One message for each invalid item. */
  readonly problems: readonly string[];
}

/** Parses a comma-separated list of faults. */
export function parseFaults(list: string): ParsedFaults {
  const faults: Fault[] = [];
  const problems: string[] = [];
  for (const item of list.split(',')) {
    try {
      faults.push(parseFault(item.trim()));
    } catch (error) {
      if (!(error instanceof FaultSyntaxError)) throw error;
      problems.push(error.message);
    }
  }
  return { faults, problems };
}

/**
 * Parses one fault.
 *
 * @throws FaultSyntaxError
 */
export function parseFault(item: string): Fault {
  const refuse = (what: string): never => {
    throw new FaultSyntaxError(`${quote(item)}: ${what}`);
  };
  if (item === '') refuse(`expected ${syntax}`);
  const slash = item.indexOf('/');
  const identity = slash < 0 ? '*' : item.slice(0, slash).toLowerCase();
  if (!/^[a-z0-9._*-]{1,253}$/.test(identity)) {
    refuse(`expected a node's name before "/", of a-z, 0-9, ".", "_" and "-", with * as a wildcard`);
  }
  const [rpcText = '', kindText = '', ...rest] = item.slice(slash + 1).split(':');
  const rpc = known.RPC.find((word) => word === rpcText) ?? refuse(unknownWordMessage('RPC', rpcText));
  const kind =
    effectKinds.find((word) => word === kindText) ??
    refuse(kindText === '' ? `expected ${syntax}` : unknownWordMessage('kind', kindText));
  const only = onlyFor[kind];
  if (only !== undefined && rpc !== only) refuse(`${kind} is only valid for ${only}`);
  if (rpc === activationWord && kind !== 'fail') refuse(`${activationWord} only takes the kind fail`);
  const effect = parseEffect(kind, rest, refuse);
  const { probability, times } = parseLimits(rest, refuse);
  return { identity, rpc, effect, probability, times };
}

/** Formats a fault in its canonical form, which {@link parseFault} parses back to the same value. */
export function formatFault({ identity, rpc, effect, probability, times }: Fault): string {
  return [
    identity === '*' ? rpc : `${identity}/${rpc}`,
    formatEffect(effect),
    ...(probability === 1 ? [] : [decimal(probability)]),
    ...(times === Number.POSITIVE_INFINITY ? [] : [`x${times}`]),
  ].join(':');
}

/** Formats an effect, for example `delay:2s`. */
export function formatEffect(effect: Effect): string {
  switch (effect.kind) {
    case 'delay':
      return `delay:${formatDuration(effect.delayMs)}`;
    case 'error':
      return `error:${effect.code}`;
    case 'fail':
      return effect.run === undefined ? 'fail' : `fail:${effect.run}`;
    default:
      return effect.kind;
  }
}

/** Formats a list of faults for the log. */
export function formatFaults(faults: readonly Fault[]): string {
  return faults.length === 0 ? 'none' : faults.map(formatFault).join(', ');
}

/** Parses an effect. Removes its value from `rest` if the kind takes one. */
function parseEffect(kind: Effect['kind'], rest: string[], refuse: (what: string) => never): Effect {
  switch (kind) {
    case 'delay': {
      const delayMs = readDelay(rest.shift() ?? '', refuse);
      if (delayMs > maxDelayMs) refuse(`a delay is at most ${formatDuration(maxDelayMs)}`);
      return { kind, delayMs };
    }
    case 'error': {
      const name = rest.shift() ?? '';
      const code = errorCodes.find((each) => each === name);
      return { kind, code: code ?? refuse(unknownWordMessage('code', name)) };
    }
    case 'fail': {
      // The value is optional, and neither a probability nor xTIMES starts like a word.
      if (!/^[a-wyz]/i.test(rest[0] ?? '')) return { kind };
      const name = rest.shift() ?? '';
      const run = runKinds.find((each) => each === name);
      return { kind, run: run ?? refuse(unknownWordMessage('run', name)) };
    }
    default:
      return { kind };
  }
}

function readDelay(text: string, refuse: (what: string) => never): number {
  try {
    return durationMs(text);
  } catch (error) {
    return refuse(`delay: ${messageOf(error)}`);
  }
}

function parseLimits(rest: string[], refuse: (what: string) => never): Pick<Fault, 'probability' | 'times'> {
  const isTimes = (text: string | undefined) => text?.startsWith('x') ?? false;
  const probability = rest.length === 0 || isTimes(rest[0]) ? '1' : (rest.shift() ?? '');
  if (!/^(?:0|1|1\.0{1,9}|0?\.\d{1,9})$/.test(probability)) {
    refuse(`expected a probability from 0 to 1, or xTIMES such as x3, got ${quote(probability)}`);
  }
  const times = rest.shift();
  if (times !== undefined && !/^x[1-9]\d{0,8}$/.test(times)) {
    refuse(`expected xTIMES, such as x1 for once per node, got ${quote(times)}`);
  }
  if (rest.length > 0) refuse(`expected nothing after ${times}, got ${quote(rest.join(':'))}`);
  return {
    probability: Number(probability),
    times: times === undefined ? Number.POSITIVE_INFINITY : Number(times.slice(1)),
  };
}

const known = {
  RPC: [...rpcWords, activationWord, '*'] as const,
  kind: effectKinds,
  code: errorCodes,
  run: runKinds,
} satisfies Record<string, readonly string[]>;

function unknownWordMessage(what: keyof typeof known, word: string): string {
  const expected = `expected ${articleOf[what]} ${what}, one of ${known[what].join(', ')}`;
  return `${expected}, got ${quote(word)}${suggestion(word, known[what])}`;
}

const articleOf = { RPC: 'an', kind: 'a', code: 'a', run: 'a' } as const;

/** Formats without an exponent, which {@link parseLimits} would reject. */
function decimal(probability: number): string {
  return probability.toFixed(9).replace(/\.?0+$/, '');
}
