// Prints the inputs of the scripts in deploy/compose/trial as JSON: the names in the data file of the given profiles, and a
// made-up value for each secret.

import { messageOf } from '../../shared/errors.ts';
import { placeholderOf } from '../demo/rehearsal/site.ts';
import { readCheckout } from '../site/checkout.ts';

try {
  const { set } = await readCheckout(process.argv[2] ?? '.');
  const names = [...(set.data?.rows.keys() ?? [])];
  const secrets = [...set.secrets.keys()].map((name) => ({ name, value: placeholderOf(name) }));
  process.stdout.write(JSON.stringify({ names, secrets }));
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 2;
}
