// Lets commands read the CAs in the same way as the provisioner.

export { parsePrivateKey } from '../content/certificates/local-signer.ts';
export { parseSshAuthority, sshPublicKeyOf } from '../content/certificates/ssh-authority.ts';
export { VaultSigner } from '../content/certificates/vault-signer.ts';
export type { CertificateSettings } from '../model/certificate-settings.ts';
