// The `slipway ca trust` command, which signs the next CA statement. It needs no service.

import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { parsePrivateKey } from '../../../services/provisioner/offline/authorities.ts';
import { messageOf } from '../../../shared/errors.ts';
import { buildCertificatePath, parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import {
  type CaStatement,
  formatStatements,
  keysOf,
  maxStatementNumber,
  parseStatements,
  signStatement,
} from '../../../shared/trust/ca-statement.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { readText } from '../../files/read.ts';
import { writeAtomically } from '../../files/write.ts';
import { wholeNumberParser } from '../../options/parsers.ts';
import { pathsOf } from '../../site/certs/inspect.ts';
import { siteDirectories } from '../../site/file-table.ts';
import type { Terminal } from '../../terminal.ts';
import {
  addStatementsOptions,
  describeCa,
  readStatements,
  type StatementsChoice,
  statementsPath,
} from './statements.ts';

interface Options extends StatementsChoice {
  readonly key: string;
  readonly number?: number;
}

export function defineTrust(ca: Command, terminal: Terminal): void {
  addStatementsOptions(ca.command('trust'))
    .description('Sign a statement that makes enrolled nodes trust exactly these site CAs')
    .argument('<CA...>', 'PEM files with all the CA certificates to trust')
    .requiredOption(
      '--key <FILE>',
      'the private key of a CA that the nodes trust now, or - for standard input',
    )
    .option(
      '--number <N>',
      "the statement's number (default: the next)",
      wholeNumberParser(1, maxStatementNumber),
    )
    .action(async (files: readonly string[], options: Options) => {
      const path = statementsPath(options, terminal);
      const earlier = existsSync(path) ? await readStatements(path, terminal) : [];
      const cas = await readAuthorities(files, terminal);
      const keyPem = await readText(options.key, "the CA's key", terminal, { secret: true });
      const serviceChains = await readServiceChains(dirname(path), cas, terminal);
      let statement: CaStatement;
      try {
        statement = nextStatement(earlier.at(-1), cas, keyPem, options);
        checkServices(statement, earlier.length === 0, serviceChains);
        // Applies the checks and limits of the nodes.
        parseStatements(formatStatements([...earlier, statement]));
      } catch (cause) {
        throw new CommandError(`cannot sign the statement: ${messageOf(cause)}`, { cause });
      }
      const statements = [...earlier, statement];
      await writeAtomically({ path, text: formatStatements(statements), isPrivate: false }, true);
      const [before, after] = [keysOf(earlier.at(-1)?.cas ?? []), keysOf(cas)];
      const lines = [...new Set([...after, ...before])].map(
        (key) => `  ${after.includes(key) ? 'trust' : 'drop '}  ${describeCa(key, statements)}\n`,
      );
      terminal.out(
        `Added statement ${statement.number} to ${path}:\n${lines.join('')}` +
          'Provisioners send it if ca_statements names this file. Follow it with "slipway ca status".\n',
      );
    });
}

function nextStatement(
  previous: CaStatement | undefined,
  cas: readonly X509Certificate[],
  keyPem: string,
  { key: keyFile, number = (previous?.number ?? 0) + 1 }: Options,
): CaStatement {
  const key = parsePrivateKey(keyPem, keyFile === '-' ? 'the key' : keyFile);
  const authority = (previous?.cas ?? cas).find((each) => each.checkPrivateKey(key));
  if (authority === undefined) {
    throw new Error(
      previous === undefined
        ? 'the key belongs to none of these CAs; list the current CA too, and sign with its key'
        : `nodes would reject it, because the key belongs to no CA of statement ${previous.number}`,
    );
  }
  if (previous !== undefined && !keysOf(previous.cas).some((each) => keysOf(cas).includes(each)))
    throw new Error(
      `it keeps no CA of statement ${previous.number}; add the new CA first, and drop the old one later`,
    );
  return signStatement({ number, cas }, authority, key);
}

/** @param chains the key hashes in each service's certificate chain, by the certificate's path */
function checkServices({ cas, signer }: CaStatement, isFirst: boolean, chains: Map<string, string[]>): void {
  for (const [path, chain] of chains) {
    if (!keysOf(cas).some((key) => chain.includes(key)))
      throw new Error(`nodes would reject ${path}, because it lacks its CA; replace that certificate first`);
    if (isFirst && !chain.includes(signer))
      throw new Error(`nodes do not trust this key yet; sign with the key of the CA that issued ${path}`);
  }
}

/** Returns no entries unless the directory is a site that `init` created. */
async function readServiceChains(site: string, cas: readonly X509Certificate[], terminal: Terminal) {
  const pathOf = (name: string) => pathsOf(join(site, siteDirectories.certificates), name).certificate;
  const chains = new Map<string, string[]>();
  for (const path of ['discovery', 'provisioner'].map(pathOf).filter(existsSync)) {
    const [leaf, ...issuers] = await readCertificates([path, pathOf('ca')].filter(existsSync), terminal);
    if (leaf !== undefined) chains.set(path, keysOf(buildCertificatePath(leaf, [...issuers, ...cas])));
  }
  return chains;
}

async function readAuthorities(files: readonly string[], terminal: Terminal): Promise<X509Certificate[]> {
  const cas = await readCertificates(files, terminal);
  const valid = keysOf(cas.filter(({ validTo }) => new Date(validTo) > terminal.now()));
  for (const each of cas) {
    const name = JSON.stringify(each.subject ?? '');
    if (!each.ca) throw new UsageError(`${name} is not a CA certificate`);
    if (!valid.includes(keySha256(each)))
      throw new UsageError(`${name} expired on ${each.validTo}; leave it out`);
  }
  return cas;
}

/** Returns the distinct certificates in the files. */
async function readCertificates(files: readonly string[], terminal: Terminal): Promise<X509Certificate[]> {
  const found = new Map<string, X509Certificate>();
  for (const file of files) {
    const text = await readText(file, 'a PEM certificate', terminal);
    try {
      const certificates = parseCertificates(text);
      if (certificates.length === 0) throw new Error('there is no complete BEGIN CERTIFICATE block');
      if (certificates.length < text.split(/BEGIN [A-Z0-9 ]*CERTIFICATE-/).length - 1)
        throw new Error('one is truncated');
      for (const each of certificates) found.set(each.fingerprint256, each);
    } catch (cause) {
      throw new UsageError(`cannot read the certificates in ${file}: ${messageOf(cause)}`, { cause });
    }
  }
  return [...found.values()];
}
