// Normalises the firmware's UUID, so that two readings on one machine are equal.

const uuidPattern = /^([\da-f]{8})-([\da-f]{4})-([\da-f]{4})-([\da-f]{4}-[\da-f]{12})$/;

/** SMBIOS uses the first two for "not set". Many mainboards ship with the third. */
const placeholders = [
  '00000000-0000-0000-0000-000000000000',
  'ffffffff-ffff-ffff-ffff-ffffffffffff',
  '00020003-0004-0005-0006-000700080009',
];

/**
 * Returns undefined if the text is not a UUID, or is a placeholder. The case depends on the kernel's version, and the
 * byte order of the first three fields on the SMBIOS version, so the result is the lower of both orders, in lower case.
 */
export function normaliseFirmwareUuid(text: string | undefined): string | undefined {
  const match = uuidPattern.exec(text?.toLowerCase() ?? '');
  if (match === null) return undefined;
  const [uuid] = match;
  const swapped = [...match.slice(1, 4).map(reverseBytes), match[4]].join('-');
  const normalised = [uuid, swapped].sort()[0] ?? uuid;
  return placeholders.includes(normalised) ? undefined : normalised;
}

function reverseBytes(hex: string): string {
  return Buffer.from(hex, 'hex').reverse().toString('hex');
}
