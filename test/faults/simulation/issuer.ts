// Simulates the signer of TLS certificates.

import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { CertificateIssuer } from '../../../services/provisioner/content/certificates/issuer.ts';
import {
  type LocalAuthority,
  LocalSigner,
  parseAuthority,
} from '../../../services/provisioner/content/certificates/local-signer.ts';
import { type Signer, SignerError } from '../../../services/provisioner/content/certificates/signer.ts';
import { parseDenyList } from '../../../services/provisioner/content/csr/deny-list.ts';
import { sleep } from '../../../shared/async/clock.ts';
import { issueCertificate } from '../../../shared/trust/issue-certificate.ts';
import type { SimulatedSigningOptions } from './signing.ts';

const timeoutMs = 10_000;
const sshAuthority = { current: generateKeyPairSync('ed25519').privateKey };

/** All simulations in a process share one CA, because creating it is slow. */
let authority: ReturnType<typeof parseAuthority> | undefined;

/** CAs that a test can replace while the provisioner runs. */
export interface Authorities {
  readonly tls: { current: LocalAuthority };
  readonly ssh: { current: KeyObject };
}

/** Creates a TLS CA that expires a year after `now`. */
export async function newAuthority(now: number): ReturnType<typeof parseAuthority> {
  const validity = { notBefore: new Date(0), notAfter: new Date(now + 365 * 86_400_000) };
  const { certificatePem, keyPem } = await issueCertificate({ commonName: 'nodes', ca: true, ...validity });
  return await parseAuthority([certificatePem, keyPem], [], now);
}

/** Returns the real issuer, with a signer that is unavailable on LOSE_REQUEST, LOSE_REPLY and HANG. */
export function simulatedIssuer(
  { clock, proc, work, faults }: Omit<SimulatedSigningOptions, 'issuer'>,
  authorities?: Authorities,
): CertificateIssuer {
  const open = async () => {
    if (authorities) return new LocalSigner(authorities.tls, clock);
    authority ??= newAuthority(clock.now());
    return new LocalSigner({ current: await authority }, clock);
  };
  const signer: Signer = {
    setting: 'certificates.vault',
    authorities: async () => authorities?.tls.current.chain ?? [],
    sign: (request) =>
      proc.during(async () => {
        const call = faults.take('*', 'Signer');
        await call.runActions('ARRIVES');
        if (call.has('HANG')) await sleep(clock, timeoutMs);
        if (call.has('HANG') || call.has('LOSE_REQUEST')) throw new SignerError('UNAVAILABLE', 'no reply');
        const sign = () => work.track(open().then((local) => local.sign(request)));
        if (call.has('DUPLICATE')) await sign();
        const chain = await sign();
        await call.runActions('DONE');
        if (call.has('LOSE_REPLY')) throw new SignerError('UNAVAILABLE', 'no reply');
        await call.runActions('ANSWERED');
        return chain;
      }),
  };
  const policy = { denyList: parseDenyList([]), guard: undefined, serviceHosts: () => [], trusted: () => [] };
  return new CertificateIssuer({ signer, sshAuthority: authorities?.ssh ?? sshAuthority, clock, ...policy });
}
