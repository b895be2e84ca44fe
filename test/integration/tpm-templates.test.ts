// Attests emulated TPMs in which the manufacturer stored a template or a nonce for the endorsement key.

import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { statusCommand } from '../../services/agent/control/commands.ts';
import { Tpm } from '../../services/agent/tpm/tpm.ts';
import { attest } from '../../services/provisioner/identity/attestation/attest.ts';
import { ekSha256, parseTpmPublic, tpmProof } from '../../shared/trust/tpm.ts';
import { hasSwtpm, Swtpm } from '../support/swtpm.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

// TPM structures in hex.
const sized = (hex: string) => (hex.length / 2).toString(16).padStart(4, '0') + hex;
const padded = (hex: string, bytes: number) => sized(hex.padEnd(bytes * 2, '0'));
const policyA = sized('837197674484b3f81a90cc8d46a5d724fd52d76e06520b64f2a1da1b331469aa');
const policyB384 = sized(
  'b26e7d28d11a50bc53d882bcf5fd3a1a074148bb35d3b4e4cb1c0ad9bde419cacb47ba09699646150f9fc000f3f80e12',
);
const standard = `000b000300b2${policyA}0006008000430010`;
/** Differs from the standard in `noDA` and AES-256. */
const custom = `000b000304b2${policyA}0006010000430010`;
const rsa = (common: string, modulus: string) => `0001${common}080000000000${modulus}`;
const ecc = (common: string, x: string, y: string) => `0023${common}00030010${x}${y}`;
const nonce = '0123456789abcdef';

const rsaTemplate = rsa(custom, sized('aa'.repeat(20)));
const eccTemplate = ecc(custom, sized('bb'.repeat(20)), sized('cc'.repeat(32)));
const p384Template = `0023000c000300f2${policyB384}000601000043001000040010${sized('dd')}${sized('')}`;
const defaults = {
  rsa2048: rsa(standard, padded('', 256)),
  ecc256: ecc(standard, padded('', 32), padded('', 32)),
};

async function manufacture(indexes: Readonly<Record<string, string>>) {
  const chip = await new Swtpm(temporaryDirectory()).start();
  onTestFinished(() => chip.kill());
  for (const [index, hex] of Object.entries(indexes))
    await chip.store(Number(index), Buffer.from(hex, 'hex'));
  return { chip, tpm: new Tpm(chip.tcti, process.env) };
}

/** Derives a key with a raw TPM2_CreatePrimary, so that the expected hash does not depend on the agent's method. */
async function hashFrom(chip: Swtpm, template: string): Promise<string> {
  const body = `000001314000000b00000009400000090000000000${sized('00000000')}${sized(template)}000000000000`;
  writeFileSync(
    chip.path('command'),
    `80020000${(6 + body.length / 2).toString(16).padStart(4, '0')}${body}`,
    'hex',
  );
  await chip.tool('send', '-o', 'response', 'command');
  await chip.tool('flushcontext', '--transient-object');
  const area = readFileSync(chip.path('response')).subarray(18);
  return ekSha256(parseTpmPublic(area.subarray(0, 2 + area.readUInt16BE())).key);
}

/** Expects each hash to pass the provisioner's attestation. */
async function expectAttested(tpm: Tpm, hashes: readonly string[]): Promise<void> {
  const limits = { timeoutMs: 60_000, signal: new AbortController().signal };
  const subject = { identity: 'db1', nodeKey: 'key', runId: 'run' };
  const keys = await tpm.keys(limits.signal);
  for (const hash of hashes) {
    const result = await attest(
      {
        getKeys: async () => keys,
        activate: async ({ algorithm, credential }) =>
          tpmProof(await tpm.activate(algorithm, credential, limits.signal), subject),
      },
      subject,
      { hash, authorities: undefined, now: 0 },
      limits,
    );
    expect(result).toEqual({ ekSha256: hash, certified: false });
  }
}

describe.skipIf(!hasSwtpm)('a TPM', () => {
  test.each([
    {
      stored: 'templates',
      indexes: { '0x1c00004': rsaTemplate, '0x1c0000c': `${eccTemplate}ffff`, '0x1c00017': p384Template },
      expected: { rsa2048: rsaTemplate, ecc256: eccTemplate, ecc384: p384Template },
    },
    {
      stored: 'templates and nonces',
      indexes: { '0x1c00004': rsaTemplate, '0x1c00003': nonce, '0x1c0000c': eccTemplate, '0x1c0000b': nonce },
      expected: {
        rsa2048: rsa(custom, padded(nonce, 256)),
        ecc256: ecc(custom, padded(nonce, 32), padded('', 32)),
      },
    },
    {
      stored: 'nonces',
      indexes: { '0x1c00003': nonce, '0x1c0000b': nonce },
      expected: {
        rsa2048: rsa(standard, padded(nonce, 256)),
        ecc256: ecc(standard, padded(nonce, 32), padded('', 32)),
      },
    },
  ])(
    "with $stored proves the manufacturer's keys, and still the default ones",
    async ({ indexes, expected }) => {
      const { chip, tpm } = await manufacture(indexes);
      const templates = {
        ...expected,
        'rsa2048-default': defaults.rsa2048,
        'ecc256-default': defaults.ecc256,
      };
      const hashes: Record<string, string> = {};
      for (const [name, template] of Object.entries(templates)) hashes[name] = await hashFrom(chip, template);
      expect(await tpm.hashes()).toMatchObject(hashes);
      await expectAttested(tpm, Object.values(hashes));

      for (const kind of ['transient', 'loaded-session', 'saved-session'])
        expect(await chip.tool('getcap', `handles-${kind}`)).toBe('');
      expect(await chip.tool('getcap', 'properties-variable')).toContain('TPM2_PT_LOCKOUT_COUNTER: 0x0\n');
    },
  );

  test('that stores the default template offers its key once', async () => {
    const { tpm } = await manufacture({ '0x1c00004': defaults.rsa2048, '0x1c0000c': defaults.ecc256 });
    expect(Object.keys(await tpm.hashes())).toEqual(['rsa2048', 'ecc256', 'ecc384']);
  });

  test('with an unusable template or nonce proves its default keys, and the status gives the causes', async () => {
    const { chip, tpm } = await manufacture({
      '0x1c00004': rsaTemplate.slice(0, 40),
      '0x1c0000b': '01'.repeat(33),
      '0x1c00017': eccTemplate,
    });
    const hashes = {
      rsa2048: await hashFrom(chip, defaults.rsa2048),
      ecc256: await hashFrom(chip, defaults.ecc256),
    };
    const settings = { state_dir: temporaryDirectory(), tpm_tcti: chip.tcti };
    expect(JSON.parse(await statusCommand(settings, true, process.env))).toMatchObject({
      tpm: hashes,
      tpmError: expect.stringMatching(/rsa2048.*truncated.*ecc256.*33 bytes.*not those of ecc384/),
    });
    await expectAttested(tpm, Object.values(hashes));
  });
});
