// Signs, parses and verifies CA statements. A statement lists the site CAs that nodes must trust, and is signed with
// the key of a CA that they trust already.

import { type KeyObject, sign, verify, X509Certificate } from 'node:crypto';
import * as z from 'zod';
import { messageOf } from '../errors.ts';
import { keySha256 } from './ca-pin.ts';

export interface CaStatement {
  /** Higher than that of every earlier statement. */
  readonly number: number;
  readonly cas: readonly X509Certificate[];
  /** The hex SHA-256 of the signing CA's public key. */
  readonly signer: string;
  readonly signature: Buffer;
}

// A check-in reports no more CAs than this.
/**
 * The certificates in one statement of the `ca_statements` file.
 * @limit all The start fails. A reload keeps the previous file.
 */
export const maxCas = 8;
export const maxStatementNumber = 2 ** 32 - 1;
// The file is sent in one request.
/**
 * The `ca_statements` file, or the statements that a node fetches from discovery.
 * @limit all The start fails. A reload keeps the previous file, and a node retries.
 */
export const maxStatementsBytes = 2 ** 20;
/** The statements in the `ca_statements` file. @limit all The start fails. A reload keeps the previous file. */
const maxStatements = 100;

const fileSchema = z.object({
  format: z.literal(1),
  statements: z
    .array(
      z.object({
        number: z.int().min(1).max(maxStatementNumber),
        cas: z.array(z.base64()).min(1).max(maxCas, `a statement can list at most ${maxCas} certificates`),
        signer: z.string().regex(/^[0-9a-f]{64}$/),
        signature: z.base64(),
      }),
    )
    .max(maxStatements, `a file can hold at most ${maxStatements} statements; remove the oldest`),
});

/** Returns the distinct key hashes of the certificates. */
export function keysOf(cas: readonly X509Certificate[]): string[] {
  return [...new Set(cas.map(keySha256))];
}

/** @param authority the certificate of `key` */
export function signStatement(
  content: Pick<CaStatement, 'number' | 'cas'>,
  authority: X509Certificate,
  key: KeyObject,
): CaStatement {
  return {
    ...content,
    signer: keySha256(authority),
    signature: sign(hashFor(key), signedBytes(content), key),
  };
}

/** Returns whether one of the authorities has signed the statement. */
export function isSignedBy(statement: CaStatement, authorities: readonly X509Certificate[]): boolean {
  const key = authorities.find((each) => each.ca && keySha256(each) === statement.signer)?.publicKey;
  return key !== undefined && verify(hashFor(key), signedBytes(statement), key, statement.signature);
}

/** Returns the content of a statements file. */
export function formatStatements(statements: readonly CaStatement[]): string {
  const file: z.infer<typeof fileSchema> = {
    format: 1,
    statements: statements.map(({ number, cas, signer, signature }) => ({
      number,
      cas: cas.map(({ raw }) => raw.toString('base64')),
      signer,
      signature: signature.toString('base64'),
    })),
  };
  return `${JSON.stringify(file, undefined, 2)}\n`;
}

/**
 * Parses a statements file. The numbers must increase, and each statement must be signed by a CA of the one before it,
 * or the first by one of its own. This does not show that a node trusts any of them.
 *
 * @throws Error
 */
export function parseStatements(text: string): CaStatement[] {
  if (Buffer.byteLength(text) > maxStatementsBytes) throw new Error('the statements are larger than 1 MiB');
  const statements: CaStatement[] = [];
  for (const { number, signer, ...encoded } of parseFile(text).statements) {
    const cas = encoded.cas.map((der) => parseAuthority(der, number));
    const statement = { number, cas, signer, signature: Buffer.from(encoded.signature, 'base64') };
    const previous = statements.at(-1);
    if (previous !== undefined && number <= previous.number)
      throw new Error(
        `statement ${number} follows statement ${previous.number}, but the numbers must increase`,
      );
    if (!isSignedBy(statement, previous?.cas ?? cas))
      throw new Error(
        `statement ${number} has no valid signature by a CA of statement ${previous?.number ?? number}`,
      );
    statements.push(statement);
  }
  return statements;
}

/** Returns whether a node that reports this state would accept one of the statements. */
export function wouldAccept(
  statements: readonly CaStatement[],
  node: { readonly trustedCas: readonly string[]; readonly caStatement: number },
): boolean {
  return statements.some(
    ({ number, signer }) => number > node.caStatement && node.trustedCas.includes(signer),
  );
}

function parseFile(text: string): z.infer<typeof fileSchema> {
  try {
    return fileSchema.parse(JSON.parse(text));
  } catch (cause) {
    // The JSON parser's message quotes the text, which could be a private key.
    const issue = cause instanceof z.ZodError ? cause.issues[0] : undefined;
    const why = issue ? `${issue.path.join('.') || 'file'}: ${issue.message}` : 'the text is not JSON';
    throw new Error(`expected CA statements from "slipway ca trust": ${why}`);
  }
}

function parseAuthority(base64: string, number: number): X509Certificate {
  try {
    const certificate = new X509Certificate(Buffer.from(base64, 'base64'));
    if (!certificate.ca) throw new Error('it is not a CA certificate');
    return certificate;
  } catch (cause) {
    throw new Error(`statement ${number} has an invalid certificate: ${messageOf(cause)}`, { cause });
  }
}

/** The prefix is not valid DER, so nothing else that a CA signs can pass for a statement. */
function signedBytes({ number, cas }: Pick<CaStatement, 'number' | 'cas'>): Buffer {
  return Buffer.from(
    ['slipway-ca-statement-v1', number, ...cas.map(({ raw }) => raw.toString('base64'))].join('\n'),
  );
}

/** EdDSA has its own hash, and an RSA-PSS key can be restricted to one. */
function hashFor({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): string | null {
  return type === 'rsa' || type === 'rsa-pss' || type === 'ec' ? (details?.hashAlgorithm ?? 'sha256') : null;
}
