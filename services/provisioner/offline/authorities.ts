// Lets commands read the CAs in the same way as the provisioner.

export { parsePrivateKey } from '../content/certificates/local-signer.js';
export { parseSshAuthority, sshPublicKeyOf } from '../content/certificates/ssh-authority.js';
export { VaultSigner } from '../content/certificates/vault-signer.js';
export type { CertificateSettings } from '../model/certificate-settings.js';
