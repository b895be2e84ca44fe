// Names the directory of the operators' public certificates. The commands write to it, and the provisioner reads it.

/** The directory in certs/ with the public certificates of colleagues, and those whose key was replaced. */
export const issuedDirectory = 'operators';

/** Returns true for the name of a certificate's file, as opposed to its key's. */
export function isCertificateFile(name: string): boolean {
  return /(?<!-key)\.(?:pem|crt)$/.test(name);
}
