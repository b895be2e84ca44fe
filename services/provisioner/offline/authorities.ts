// Lets commands read the CAs in the same way as the provisioner.

export { parsePrivateKey } from '../credentials/certificates/local-signer.js';
export { parseSshAuthority, sshPublicKeyOf } from '../credentials/certificates/ssh-authority.js';
export { VaultSigner } from '../credentials/certificates/vault-signer.js';
export type { CertificateSettings } from '../model/certificate-settings.js';
