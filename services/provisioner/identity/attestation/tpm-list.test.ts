import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { TpmList } from './tpm-list.ts';

const [one, two] = ['ab'.repeat(32), 'cd'.repeat(32)];
const header = 'identity,ek_sha256\n';

async function open(content: string, settings = {}) {
  const [tpm, clock] = [join(temporaryDirectory(), 'tpms.csv'), new FakeClock()];
  writeFileSync(tpm, content);
  const list = await TpmList.open({ tpm, required: false, ...settings }, { clock, log: silentLogger() });
  onTestFinished(() => list?.close());
  const change = (text: string, check: () => void) => {
    writeFileSync(tpm, text);
    return vi.waitFor(() => clock.advance(1_000).then(check), { timeout: 20_000, interval: 5 });
  };
  return { list, change, hash: () => list?.hashOf(identity('db1')) };
}

test("reads a spreadsheet's export like a clean file", async () => {
  const saved = await open(
    `\ufeffServers\r\nRack;Identity;EK SHA256\r\n7; DB1 ;"${Array(32).fill('AB').join(':')}"\r\n;;\r\n`,
  );
  expect(saved.hash()).toBe(one);
  expect(saved.list?.fingerprints).toEqual((await open(`${header}db1,${one}`)).list?.fingerprints);
});

test('the members of a cluster can tell whether their lists skip the same certificates', async () => {
  const fingerprints = async (cell: string) =>
    (await open(`identity,ek_sha256,skip_tpm_ca\ndb1,${one},${cell}`)).list?.fingerprints;
  const plain = (await open(`${header}db1,${one}`)).list?.fingerprints;
  expect(await fingerprints('FALSE')).toEqual(plain);
  expect(await fingerprints('TRUE')).not.toEqual(plain);
});

test.each([
  ['identity,hash\n', 'no column "ek_sha256"'],
  [`${header}db1,\n`, 'line 2: the ek_sha256 of db1 is ""'],
  [`${header}db1,1.23E+63\n`, 'expected 64 hex digits'],
  [`identity,ek_sha256,skip_tpm_ca\ndb1,${one},maybe\n`, 'line 2: the skip_tpm_ca of db1 is "maybe"'],
  [`${header}db1,${one}\ndb1,${two}\n`, 'already has a different row'],
])('rejects %j', async (content, message) => {
  await expect(open(content)).rejects.toThrow(message);
});

test('rejects a CA file without a certificate', async () => {
  const file = join(temporaryDirectory(), 'ca.pem');
  writeFileSync(file, 'text');
  await expect(open(header, { tpm_ca: file })).rejects.toMatchObject({
    problems: [{ path: 'attestation.tpm_ca' }],
  });
});

test('keeps the last valid list while the file is invalid', async () => {
  const { list, change, hash } = await open(`${header}db1,${one}`);
  await change('', () => expect(list?.staleFiles).toMatchObject([{ name: 'attestation.tpm' }]));
  expect(hash()).toBe(one);
  await change(`${header}db1,${two}`, () => expect(hash()).toBe(two));
  expect(list?.staleFiles).toEqual([]);
});
