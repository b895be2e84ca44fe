// Parses command-line options whose values are enum names.

import { InvalidArgumentError } from 'commander';
import { suggestion } from '../../shared/config/nearest.ts';
import { enumNames } from '../presentation/text/enum-name.ts';

/**
 * Returns a Commander parser for a comma-separated list of enum names. Names are case-insensitive, "-" matches "_",
 * and repeated options accumulate.
 */
export function enumListParser<E extends number>(all: Readonly<Record<string, E>>) {
  const parse = (text: string, before: readonly E[] = []): E[] => [
    ...before,
    ...text.split(',').map((word) => enumNamed(word, all)),
  ];
  // Shell completion offers these.
  const listValues = enumNames(all).map((name) => name.toLowerCase().replaceAll('_', '-'));
  return Object.assign(parse, { listValues });
}

function enumNamed<E extends number>(word: string, all: Readonly<Record<string, E>>): E {
  const name = word.trim().toUpperCase().replaceAll(/[- ]/g, '_');
  const names = enumNames(all);
  const value = all[name];
  if (value !== undefined && names.includes(name)) return value;
  const ending = suggestion(name, names) || '.';
  throw new InvalidArgumentError(`${JSON.stringify(word)}: expected one of ${names.join(', ')}${ending}`);
}
