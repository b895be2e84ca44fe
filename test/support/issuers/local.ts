// Signs JWTs with any claims in the test's process, for the cases that a real issuer does not produce.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { SignJWT } from 'jose';

export class LocalIssuer {
  readonly issuer = 'https://issuer.example.net';
  readonly #keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  readonly jwk = { ...this.#keys.publicKey.export({ format: 'jwk' }), kid: randomUUID() };

  /** Writes the key set, and returns a rule that gives each machine of the account "ours" the name in its `sub`. */
  rule(keysFile: string, names = 'i-*') {
    writeFileSync(keysFile, JSON.stringify({ keys: [this.jwk] }));
    const claims = { account: ['ours'] };
    return {
      name: 'cloud',
      issuer: this.issuer,
      keys_file: keysFile,
      claims,
      names: [names],
      identity: '{{ claims.sub }}',
    };
  }

  /** The JWT expires in the year 2100, unless `claims` has another `exp`. */
  mint(machineName: string, audience: string, claims: object = {}, header: object = {}): Promise<string> {
    return new SignJWT({
      iss: this.issuer,
      aud: audience,
      exp: 4_102_444_800,
      sub: machineName,
      account: 'ours',
      ...claims,
    })
      .setProtectedHeader({ alg: 'ES256', kid: this.jwk.kid, ...header })
      .sign(this.#keys.privateKey);
  }
}
