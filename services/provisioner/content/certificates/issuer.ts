// Issues a node's TLS and SSH certificates. It needs only a request and the node's public keys, and knows nothing of runs.

import type { KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Clock } from '../../../../shared/async/clock.ts';
import type { FilePoller } from '../../../../shared/files/file-poller.ts';
import { memoizeLast } from '../../../../shared/memoize-last.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Credential } from '../../../../shared/model/installation.ts';
import type { NodeFile } from '../../../../shared/model/node-files.ts';
import { clip } from '../../../../shared/text.ts';
import { expiryOf } from '../../../../shared/tls/certificate-chain.ts';
import { parseSshCertificate } from '../../../../shared/trust/ssh.ts';
import { sshFile, tlsFiles, tlsKeyFile, tlsPathsOf } from '../../model/certificate-files.ts';
import { canonicalName } from '../../model/certificate-name.ts';
import type {
  CertificateRequest,
  IssuedCertificates,
  TlsCertificateRequest,
} from '../../model/certificate-request.ts';
import { tlsRequestsOf } from '../../model/certificate-request.ts';
import { describeX509, type IssuedCertificate } from '../../model/issued-certificate.ts';
import type { CertificateKeys } from '../../model/node-agent.ts';
import type { Authorities } from '../../model/update-changes.ts';
import { checkCsr } from '../csr/csr.ts';
import { CsrError } from '../csr/csr-error.ts';
import type { DenyList } from '../csr/deny-list.ts';
import type { CertificateGuard } from './certificate-guard.ts';
import { isRemoteHost } from './certificate-guard.ts';
import { CurrentAuthority } from './current-authority.ts';
import { allowsUsage, nameProblem } from './path-rules.ts';
import { type Signer, SignerError } from './signer.ts';
import { signHostKey, sshFingerprintOf } from './ssh-authority.ts';
import { verifyIssued } from './verify.ts';

export interface IssuerOptions {
  /** Undefined if the site has no node CA. */
  readonly signer: Signer | undefined;
  /** Undefined if the site has no SSH host CA. */
  readonly sshAuthority: { readonly current: KeyObject } | undefined;
  /** The files and caches of the authorities. */
  readonly files?: readonly Pick<FilePoller, 'refresh'>[];
  readonly denyList: DenyList;
  readonly guard: CertificateGuard | undefined;
  /** Returns the names and addresses of the site's own services. */
  readonly serviceHosts: () => readonly string[];
  /** Returns the certificates of tls.ca. */
  readonly trusted: () => readonly X509Certificate[];
  readonly clock: Pick<Clock, 'now'>;
}

export interface IssueFailure {
  readonly kind: 'FAILED';
  readonly reason: 'CERTIFICATE_DENIED' | 'SIGNING_FAILED' | 'CSR_INVALID' | 'CSR_DENIED' | 'REPLY_INVALID';
  readonly message: string;
}

export type IssueResult =
  | ({ readonly kind: 'ISSUED' } & IssuedCertificates)
  /** The signer cannot sign for any node at present. */
  | { readonly kind: 'UNAVAILABLE'; readonly message: string }
  | IssueFailure;

/** The part of the issuer that runs and dry runs use. */
export type Issuer = Pick<
  CertificateIssuer,
  'check' | 'issue' | 'denyHosts' | 'authorities' | 'reload' | 'endsWithCa' | 'signers' | 'serviceHosts'
>;

const maxMessageBytes = 1_000;

export class CertificateIssuer {
  /** Why the last request or probe found the signer unavailable. Undefined if it did not. */
  outage: string | undefined;
  readonly #options: IssuerOptions;
  readonly #tlsAuthority: CurrentAuthority | undefined;
  readonly #sshFingerprintOf = memoizeLast(sshFingerprintOf);
  #memberHosts: () => readonly string[] = () => [];

  constructor(options: IssuerOptions) {
    this.#options = options;
    this.#tlsAuthority = options.signer && new CurrentAuthority(options.signer, options.clock);
  }

  /** Reads the authorities now instead of at the next poll. Never rejects. */
  async reload(): Promise<void> {
    await Promise.all((this.#options.files ?? []).map((each) => each.refresh()));
    await this.authorities({ maxAgeMs: 0 });
  }

  /** Identifies the CAs that would sign now. A remote signer's answer can be `maxAgeMs` old. Never rejects. */
  async authorities({ maxAgeMs = 5_000 }: { readonly maxAgeMs?: number } = {}): Promise<Authorities> {
    const { sshAuthority } = this.#options;
    return {
      TLS_CERTIFICATE: await this.#tlsAuthority?.get(maxAgeMs),
      SSH_HOST_CERTIFICATE: sshAuthority && this.#sshFingerprintOf(sshAuthority.current),
    };
  }

  /** Returns true for a TLS certificate whose replacement would have the same CAs and the same expiry. */
  endsWithCa({ kind, expiresAt, authority }: Credential): boolean {
    const chain = this.#options.signer?.chain;
    if (kind !== 'TLS_CERTIFICATE' || chain === undefined || expiresAt !== expiryOf(chain)) return false;
    return authority === undefined || authority === this.#tlsAuthority?.digestOf(chain);
  }

  get signers(): Pick<IssuerOptions, 'signer' | 'sshAuthority'> {
    return this.#options;
  }

  /** Adds the hosts of a cluster's members to the services' own names. */
  denyHosts(hosts: () => readonly string[]): void {
    this.#memberHosts = hosts;
  }

  /** Returns the canonical names and addresses for which no node gets a certificate. */
  serviceHosts(): string[] {
    const hosts = [...this.#options.serviceHosts(), ...this.#memberHosts().filter(isRemoteHost)];
    return hosts.map((each) => canonicalName(each) ?? each);
  }

  /** Returns why the request would not be signed, whatever the node's keys. Calls no signer. */
  check(identity: Identity, request: CertificateRequest): IssueFailure | undefined {
    const [tls, ssh] = [tlsRequestsOf(request), request.ssh];
    const { signer, sshAuthority } = this.#options;
    if (tls.length > 0 && signer === undefined) {
      return failed(
        'SIGNING_FAILED',
        'a TLS certificate was requested, but there is no node CA; set certificates.ca_cert and ca_key, or certificates.vault',
      );
    }
    if (ssh && sshAuthority === undefined)
      return failed(
        'SIGNING_FAILED',
        'an SSH certificate was requested, but certificates.ssh_ca_key is not set',
      );
    for (const { usage } of tls)
      if (usage && !allowsUsage(signer?.chain ?? [], `${usage}Auth`))
        return failed(
          'CERTIFICATE_DENIED',
          `the node CA's extended key usage allows no ${usage} certificate`,
        );
    const tlsNames = tls.flatMap(({ names }) => names ?? identity);
    for (const name of [...tlsNames, ...(ssh ? [identity, ...(ssh.names ?? [])] : [])]) {
      const why =
        this.#denial(name) ?? nameProblem(name, tlsNames.includes(name) ? (signer?.chain ?? []) : []);
      if (why !== undefined)
        return failed(
          'CERTIFICATE_DENIED',
          clip(`no certificate is issued for ${name}: ${why}`, maxMessageBytes),
        );
    }
    return undefined;
  }

  /** Signs the requested certificates. The names come from the request, never from the node's CSR. */
  async issue(identity: Identity, request: CertificateRequest, keys: CertificateKeys): Promise<IssueResult> {
    const denied = this.check(identity, request);
    if (denied !== undefined) return denied;
    const { signer, sshAuthority, clock } = this.#options;
    const { ssh } = request;
    const sshFiles: NodeFile[] = [];
    const sshCredentials: Credential[] = [];
    const details: IssuedCertificate[] = [];
    if (ssh && sshAuthority) {
      const { sshHostKey } = keys;
      if (sshHostKey === undefined) return failed('REPLY_INVALID', 'the node sent no SSH host key');
      const now = clock.now();
      // The certificate has whole seconds.
      const expiresAt = Math.floor((now + ssh.lifetimeMs) / 1_000) * 1_000;
      const line = signHostKey(sshAuthority.current, sshHostKey, identity, { now, expiresAt }, ssh.names);
      const file = sshFile(ssh, sshHostKey.type, line);
      const authority = this.#sshFingerprintOf(sshAuthority.current);
      const { serial, principals: names } = parseSshCertificate(line);
      details.push({ kind: 'SSH_HOST_CERTIFICATE', name: '', serial, names, expiresAt });
      sshFiles.push(file);
      sshCredentials.push({
        kind: 'SSH_HOST_CERTIFICATE',
        state: 'INTACT',
        path: file.path,
        expiresAt,
        authority,
      });
    }
    let tlsKey: NodeFile | undefined;
    const namedKeys: NodeFile[] = [];
    if (!signer) return { kind: 'ISSUED', files: sshFiles, tlsKey, credentials: sshCredentials, details };
    const files: NodeFile[] = [];
    const credentials: Credential[] = [];
    try {
      for (const tls of tlsRequestsOf(request)) {
        const csrPem = tls.paths ? keys.namedCsrs?.get(tls.paths.certificate) : keys.csrPem;
        const issued = await this.#issueTls(signer, identity, tls, csrPem ?? '');
        if ('reason' in issued) return issued;
        files.push(...issued.files);
        credentials.push(issued.credential);
        details.push(issued.details);
        if (tls.paths) namedKeys.push(issued.key);
        else tlsKey = issued.key;
      }
      // An agent that gets no list of its credentials finds them by this order.
      files.push(...sshFiles);
      credentials.push(...sshCredentials);
      return {
        kind: 'ISSUED',
        files,
        tlsKey,
        ...(namedKeys.length > 0 && { namedKeys }),
        credentials,
        details,
      };
    } catch (error) {
      if (error instanceof CsrError) return failed(error.reason, error.message);
      if (!(error instanceof SignerError)) throw error;
      this.outage = error.reason === 'UNAVAILABLE' ? error.message : undefined;
      const message = clip(`${signer.setting}: ${error.message}`, maxMessageBytes);
      return error.reason === 'UNAVAILABLE'
        ? { kind: 'UNAVAILABLE', message }
        : failed('SIGNING_FAILED', message);
    }
  }

  async #issueTls(
    signer: Signer,
    identity: Identity,
    tls: TlsCertificateRequest,
    csrPem: string,
  ): Promise<
    IssueFailure | { files: NodeFile[]; key: NodeFile; credential: Credential; details: IssuedCertificate }
  > {
    const { denyList, guard, trusted, clock } = this.#options;
    // A signer may copy names from the CSR, so it may have none but the identity.
    const { publicKeyPem, publicKey } = checkCsr(csrPem, identity, denyList, []);
    const request = {
      csrPem,
      publicKeyPem,
      names: tls.names ?? [identity],
      lifetimeMs: tls.lifetimeMs,
      usage: tls.usage,
    };
    const chain = verifyIssued(await signer.sign(request), request, trusted(), clock.now(), publicKey);
    this.outage = undefined;
    const certificate = chain.slice(0, -1).join('');
    const ca = [...chain.slice(-1), ...(signer.otherRoots ?? [])].join('');
    const violation = guard?.({ certificate, ca }, chain);
    if (violation !== undefined) return failed('CERTIFICATE_DENIED', violation);
    const files = tlsFiles(tls, certificate, ca);
    const credential: Credential = {
      kind: 'TLS_CERTIFICATE',
      state: 'INTACT',
      ...(tls.paths && { name: tls.paths.certificate }),
      path: tlsPathsOf(tls).certificate,
      expiresAt: expiryOf(chain),
      authority: this.#tlsAuthority?.digestOf(chain.slice(1)),
    };
    const details = describeX509('TLS_CERTIFICATE', credential.name ?? '', chain[0]);
    return { files, key: tlsKeyFile(tls, publicKeyPem, certificate), credential, details };
  }

  #denial(name: string): string | undefined {
    const { denyList } = this.#options;
    if (canonicalName(name) !== name) return 'it is not a valid DNS name';
    const pattern = denyList.match(name);
    if (pattern !== undefined) return `it matches ${JSON.stringify(pattern)} of cert_deny_list`;
    const host = hostCoveredBy(name, this.serviceHosts());
    return host && `it would be valid for this site's service at ${host}`;
  }
}

/** Returns the first of the hosts for which a certificate with this name would be valid. Either can be a wildcard. */
export function hostCoveredBy(name: string, hosts: readonly string[]): string | undefined {
  return hosts.find((each) => each === name || covers(name, each) || covers(each, name));
}

function covers(wildcard: string, host: string): boolean {
  return wildcard.startsWith('*') && isIP(host) === 0 && host.replace(/^[^.]+/, '*') === wildcard;
}

function failed(reason: IssueFailure['reason'], message: string): IssueFailure {
  return { kind: 'FAILED', reason, message };
}
