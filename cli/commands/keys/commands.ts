// The `slipway keys` commands, which create ed25519 key pairs for signing tokens.

import type { Command } from 'commander';
import { assertDistinctPaths, assertNoneExist, writeAtomically } from '../../files/write.ts';
import { newKeyPair } from '../../site/key-pair.ts';
import type { Terminal } from '../../terminal.ts';

export function defineKeys(keys: Command, terminal: Terminal): void {
  keys
    .command('new')
    .description('Create an ed25519 key pair and print the public key')
    .argument('<FILE>', 'output file for the private key (the seed as 64 hex digits, mode 0600)')
    .option('--public <FILE>', 'also write the public key to this file')
    .option('--force', 'overwrite existing files')
    .addHelpText('after', example)
    .action((file: string, options: NewKeyOptions) => newKey(file, options, terminal));
}

const example = `
To sign with the key, set the provisioner's jwt_signing_key to FILE. Verifiers need only the public key:
set jwt_verify_cert to its hex digits or to the --public file.
`;

interface NewKeyOptions {
  readonly public?: string;
  readonly force?: true;
}

async function newKey(file: string, options: NewKeyOptions, terminal: Terminal): Promise<void> {
  const force = options.force === true;
  assertDistinctPaths([file, options.public]);
  if (!force) await assertNoneExist([file, ...(options.public === undefined ? [] : [options.public])]);
  const { seed, publicKey } = newKeyPair();
  await writeAtomically({ path: file, text: seed.reveal(), isPrivate: true }, force);
  terminal.err(`wrote the private key to ${file}\n`);
  if (options.public !== undefined) {
    await writeAtomically({ path: options.public, text: publicKey, isPrivate: false }, force);
    terminal.err(`wrote the public key to ${options.public}\n`);
  }
  terminal.out(`${publicKey}\n`);
}
