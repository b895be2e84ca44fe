// Reminds the user that a suggested command goes to another site when it is pasted. Much advice comes from the provisioner,
// which does not know the caller's contexts.

import { Contexts } from '../client/contexts.ts';
import { ignoreErrors } from '../shared/errors.ts';
import { printable } from '../shared/telemetry/printable.ts';

/** These arguments ask for output that suggests no command to a person. */
const withoutAdvice = ['--json', '--help', '-h', '__complete'];

/** Returns undefined unless the arguments select another context than the default one, and ask for text. */
export function contextReminder(args: readonly string[], env: NodeJS.ProcessEnv): string | undefined {
  const chosen = contextIn(args);
  if (chosen === undefined || args.some((arg) => withoutAdvice.includes(arg))) return undefined;
  const usual = env.SLIPWAY_CONTEXT?.trim() || ignoreErrors(() => Contexts.of(env)?.currentName());
  if (usual === undefined || usual === chosen) return undefined;
  return printable(`note: add --context ${chosen} to any suggested command, or it uses the context ${usual}`);
}

function contextIn(args: readonly string[]): string | undefined {
  const index = args.findLastIndex((arg) => arg === '--context' || arg.startsWith('--context='));
  return args[index] === '--context' ? args[index + 1] : args[index]?.slice('--context='.length);
}
