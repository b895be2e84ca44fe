// Converts a stored endorsement key template and nonce to the input of tpm2_createprimary
// (TCG EK Credential Profile, "TPMT_PUBLIC Calculation").

import { type TpmAlgorithm, TpmFormatError, TpmReader } from '../../../shared/trust/tpm.ts';

export interface PrimaryInput {
  readonly options: string;
  /** The file for --policy. */
  readonly policy: Buffer;
  /** The file for --unique-data. */
  readonly unique: Buffer;
}

/** For each key: its TPM_ALG_ID, the parameters after its cipher and scheme, and the sizes of its unique field. */
const layouts = {
  rsa2048: { type: '0001', parameters: '080000000000', sizes: [256] },
  ecc256: { type: '0023', parameters: '00030010', sizes: [32, 32] },
  ecc384: { type: '0023', parameters: '00040010', sizes: [48, 48] },
} as const;

/** The common part of the profile's low-range templates: SHA-256, the attributes, PolicyA, AES-128 in CFB mode and no scheme. */
const lowRange =
  '000b000300b20020837197674484b3f81a90cc8d46a5d724fd52d76e06520b64f2a1da1b331469aa0006008000430010';
/** The size of a TPM2B_ECC_PARAMETER in the memory of tpm2-tools. */
const coordinateSlot = 130;

/**
 * A nonce without a template applies to the default template. The profile leaves that case unspecified.
 *
 * @param template a TPMT_PUBLIC, which may be followed by padding
 * @throws TpmFormatError if the template is not that of such an endorsement key, or the nonce is too long
 */
export function primaryInput(
  algorithm: TpmAlgorithm,
  template: Buffer | undefined,
  nonce: Buffer | undefined,
): PrimaryInput {
  const { type, parameters, sizes } = layouts[algorithm];
  const reader = new TpmReader(template ?? Buffer.from(type + lowRange + parameters, 'hex'));
  const expect = (hex: string, problem: string) => {
    if (reader.uint(hex.length / 2) !== Number.parseInt(hex, 16)) throw new TpmFormatError(problem);
  };
  expect(type, 'it is for another type of key');
  const [hash, attributes, policy] = [reader.uint(2), reader.uint(4), reader.sized()];
  expect('0006', 'its cipher is not AES');
  const aesBits = reader.uint(2);
  expect('00430010', 'its mode is not CFB, or it has a scheme');
  expect(parameters, `its parameters are not those of ${algorithm}`);
  if (nonce !== undefined && nonce.length > sizes[0])
    throw new TpmFormatError(`the nonce has ${nonce.length} bytes; expected at most ${sizes[0]}`);

  // The nonce is padded with zeros. It replaces the modulus or x, and y is then all zeros.
  const parts = sizes.map((size, index) =>
    nonce === undefined ? reader.sized() : Buffer.concat([index === 0 ? nonce : Buffer.of(0)], size),
  );
  if (parts.some(({ length }) => length > sizes[0])) throw new TpmFormatError('its unique field is too long');
  return {
    options: `-G ${algorithm}:null:aes${aesBits}cfb -g ${hash} -a ${attributes}`,
    policy,
    // The tool reads a TPMU_PUBLIC_ID as it is in memory, with little-endian sizes.
    unique: Buffer.concat(
      parts.map((part) => {
        const slot = Buffer.alloc(Math.max(coordinateSlot, 2 + part.length));
        part.copy(slot, slot.writeUInt16LE(part.length));
        return slot;
      }),
    ),
  };
}
