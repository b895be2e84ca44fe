import { generateKeyPairSync } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { NodeReport, ReportType } from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { keyFingerprint, proveNodeKey } from '../../../shared/trust/node-key.ts';
import { oversizedParts, parseReport } from './report.ts';

const boot = '0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e01';

const valid: NodeReport = {
  eventId: '0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e02',
  type: ReportType.STARTUP,
  identity: 'Node1.Example',
  component: '',
  version: '1.2.3',
  time: new Date(),
  bootId: boot.toUpperCase(),
  sequence: 1n,
  port: 7430,
  host: '',
  labels: { rack: 'r1' },
  runId: '',
  configurationDigest: Buffer.of(),
};

function parse(overrides: Partial<NodeReport>, certificateSha256 = '') {
  return parseReport(NodeReport.encode({ ...valid, ...overrides }).finish(), certificateSha256);
}

/** Returns the names of the invalid fields. */
function invalidFields(overrides: Partial<NodeReport>): string[] {
  const parsed = parse(overrides);
  return parsed.ok ? [] : parsed.violations.map(({ field }) => field);
}

describe('a valid report', () => {
  it('is normalised and gets defaults', () => {
    expect(parse({})).toMatchObject({
      ok: true,
      report: {
        type: 'STARTUP',
        identity: 'node1.example',
        bootId: boot,
        component: 'provision_mode_server',
        certificateSha256: '',
        runId: undefined,
        configurationDigest: '',
      },
    });
  });

  it('needs no time, labels, version or component', () => {
    expect(invalidFields({ time: undefined, labels: {}, version: '', component: '' })).toEqual([]);
  });

  it('may include a run ID and a configuration digest', () => {
    const runId = '01946b2c-7c1a-7f00-8000-0123456789ab';
    const overrides = { type: ReportType.PROVISIONED, runId, configurationDigest: Buffer.alloc(32, 0xab) };
    expect(parse(overrides)).toMatchObject({ report: { runId, configurationDigest: 'ab'.repeat(32) } });
  });

  it('includes the hash of its certificate', () => {
    const certificateSha256 = 'ab'.repeat(32);
    expect(parse({}, certificateSha256)).toMatchObject({ report: { certificateSha256 } });
  });

  it('has a digest that depends on its content', () => {
    const digest = (overrides: Partial<NodeReport>) => {
      const parsed = parse(overrides);
      return parsed.ok ? parsed.report.digest : '';
    };
    expect(digest({})).toBe(digest({}));
    expect(digest({})).not.toBe(digest({ version: '1.2.4' }));
  });
});

describe('validation names the invalid field', () => {
  it.each<[string, Partial<NodeReport>]>([
    ['type', { type: ReportType.UNSPECIFIED }],
    ['type', { type: 77 as ReportType }],
    ['event_id', { eventId: 'x' }],
    ['identity', { identity: '' }],
    ['identity', { identity: 'a'.repeat(254) }],
    ['identity', { identity: 'no spaces' }],
    ['boot_id', { bootId: '' }],
    ['component', { component: 'c'.repeat(129) }],
    ['version', { version: 'line\nbreak' }],
    ['sequence', { sequence: 0n }],
    ['port', { port: 0 }],
    ['port', { port: 65_536 }],
    ['host', { host: 'a b' }],
    ['host', { host: 'h'.repeat(254) }],
    ['labels', { labels: Object.fromEntries([...'abcdefghijklmnopq'].map((key) => [key, ''])) }],
    ['labels.a?b', { labels: { 'a\u001bb': '' } }],
    ['labels.rack', { labels: { rack: 'v'.repeat(256) } }],
    ['run_id', { runId: 'x' }],
    ['configuration_digest', { configurationDigest: Buffer.alloc(31) }],
  ])('%s', (field, overrides) => {
    expect(invalidFields(overrides)).toEqual([field]);
  });

  it('for several fields at once', () => {
    expect(invalidFields({ identity: '-', port: 0, sequence: 0n })).toEqual(['identity', 'sequence', 'port']);
  });

  it('for an empty or oversized envelope', () => {
    const none = Buffer.of();
    const envelope = { report: Buffer.alloc(16_385), certificate: Buffer.alloc(8193), signature: none };
    expect(oversizedParts(envelope)).toMatchObject([{ field: 'report' }, { field: 'certificate' }]);
    const empty = oversizedParts({ report: none, certificate: none, signature: none });
    expect(empty).toEqual([{ field: 'report', description: 'is empty' }]);
  });
});

it('never throws on arbitrary bytes', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      const parsed = parseReport(bytes, '');
      if (!parsed.ok) expect(parsed.violations.length).toBeGreaterThan(0);
    }),
    { numRuns: 2000 },
  );
});

it('never throws on a valid report with one corrupted byte', async () => {
  const bytes = Buffer.from(NodeReport.encode(valid).finish());
  const index = fc.integer({ min: 0, max: bytes.length - 1 });
  await fc.assert(
    fc.property(index, fc.integer({ min: 0, max: 255 }), (at, value) => {
      const report = Buffer.from(bytes);
      report[at] = value;
      parseReport(report, '');
    }),
    { numRuns: 2000 },
  );
});

describe('an activation failure', () => {
  it('may contain line breaks and control characters', () => {
    const activationFailure = { runId: boot, message: 'failed\n\u001b[31m'.padEnd(2_048) };
    expect(parse({ activationFailure })).toMatchObject({ ok: true, report: { activationFailure } });
  });

  it('needs a run ID and a message of at most 2,048 bytes', () => {
    expect(invalidFields({ activationFailure: { runId: '', message: 'é'.repeat(1_025) } })).toEqual([
      'activation_failure.run_id',
      'activation_failure.message',
    ]);
  });
});

describe('a check-in', () => {
  const checkIn = {
    updateRunId: '',
    renewalDue: true,
    routine: false,
    trustedCas: ['a'.repeat(64)],
    caStatement: 3,
  };

  it('counts only in a PROVISIONED report with a node key', () => {
    const certificateSha256 = 'ab'.repeat(32);
    const { privateKey } = generateKeyPairSync('ed25519');
    const nodeKey = proveNodeKey({ identity: 'node1.example', certificateSha256 }, privateKey);
    const type = ReportType.PROVISIONED;
    expect(
      [{ type, nodeKey }, { type }, { nodeKey }].map((fields) =>
        parse({ checkIn, ...fields }, certificateSha256),
      ),
    ).toMatchObject(
      [{ ...checkIn, updateRunId: undefined }, undefined, undefined].map((parsed) => ({
        report: { checkIn: parsed },
      })),
    );
  });

  it.each([
    ['check_in.update_run_id', { updateRunId: 'x' }],
    ['check_in.trusted_cas.0', { trustedCas: ['x'] }],
    ['check_in.trusted_cas', { trustedCas: Array(9).fill('a'.repeat(64)) }],
  ])('is refused if %s is invalid', (field, changes) => {
    expect(invalidFields({ checkIn: { ...checkIn, ...changes } })).toEqual([field]);
  });
});

describe("a node key's proof", () => {
  const [certificate, otherCertificate] = ['ab'.repeat(32), 'cd'.repeat(32)];
  const newProof = () =>
    proveNodeKey(
      { identity: 'node1.example', certificateSha256: certificate },
      generateKeyPairSync('ed25519').privateKey,
    );
  const proof = newProof();
  const holder = { certificateSha256: certificate, nodeKey: keyFingerprint(proof.publicKey) };
  const unsigned = { ...proof, signature: Buffer.alloc(64) };
  const parseWithHolder = (changes: Partial<NodeReport>, certificateSha256: string) =>
    parseReport(
      NodeReport.encode({ ...valid, ...changes }).finish(),
      certificateSha256,
      'direct',
      (identity) => (identity === 'node1.example' ? holder : undefined),
    );

  it('is not verified again for the lease holder', () => {
    expect(parseWithHolder({ nodeKey: unsigned }, certificate)).toMatchObject({ report: holder });
  });

  it.each([
    ['certificate', { nodeKey: proof }, otherCertificate],
    ['name', { nodeKey: proof, identity: 'node2.example' }, certificate],
    ['key', { nodeKey: { ...unsigned, publicKey: newProof().publicKey } }, certificate],
  ])("is verified if the %s is not the holder's", (_, changes, certificateSha256) => {
    expect(parseWithHolder(changes, certificateSha256)).toMatchObject({
      violations: [{ field: 'node_key' }],
    });
  });
});
