// The rules for the name of a profile's secret, and the size of a stored one.

export const secretNamePattern = /^\w[\w.-]{0,252}$/;
export const secretNameRule = 'up to 253 letters, digits, "_", "." and "-", not starting with "." or "-"';

/** An encrypted value must fit in one entry of the keyed store. */
export const maxStoredSecretBytes = 128 * 1_024;
