// The rules for the name of a profile's secret, and the size of a stored one.

export const secretNamePattern = /^\w[\w.-]{0,252}$/;
export const secretNameRule = 'up to 253 letters, digits, "_", "." and "-", not starting with "." or "-"';

// An encrypted value must fit in one entry of the keyed store.
/** A secret's value in the store. @limit profiles The value is rejected. */
export const maxStoredSecretBytes = 128 * 1_024;

export interface SecretAddress {
  readonly name: string;
  /** Undefined for a value that all nodes share. */
  readonly node?: string | undefined;
}

/** Returns, for example, `db_password for db-1`. */
export function labelOf({ name, node }: SecretAddress): string {
  return node === undefined ? name : `${name} for ${node}`;
}
