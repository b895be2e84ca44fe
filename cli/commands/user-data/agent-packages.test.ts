import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { encodings } from '../../../test/support/text-encodings.ts';
import { agentPackagesOf } from './agent-packages.ts';

const hash = 'ab'.repeat(32);
const file = 'slipway-agent_1.2.3_amd64.deb';
const base = 'https://files.example.net/a';

async function packagesIn(content: string | Uint8Array): Promise<unknown[]> {
  const packageFile = join(temporaryDirectory(), 'sums');
  writeFileSync(packageFile, content);
  const found = await agentPackagesOf({ packageUrl: new URL(`${base}/SHA256SUMS?sig`), packageFile }, {});
  return found.map(({ sha256, url, otherUrl }) => [sha256, url.href, otherUrl?.href]);
}

test.each([
  `${hash}  ${file} \t`,
  ` ${hash.toUpperCase()}\t${file}`,
  `${hash} *./${file}`,
  `${hash}  /srv/my files/${file}`,
  `${hash}  ../${file}`,
  `\\${hash} *C:\\\\dist\\\\${file}`,
  `SHA256 (${file}) = ${hash}`,
  `SHA2-256(${file})= ${hash}`,
  `${hash}  ${file}\n${hash}  ${file}\n${'0'.repeat(64)}  old/${file}`,
])('reads %j in every encoding', async (line) => {
  for (const encode of Object.values(encodings))
    expect(await packagesIn(encode(`${line}\n# end\n`))).toEqual([[hash, `${base}/${file}?sig`, undefined]]);
});

test('offers both places for a name with a relative directory', async () => {
  expect(await packagesIn(`${hash}  build #1/${file}`)).toEqual([
    [hash, `${base}/${file}?sig`, `${base}/build%20%231/${file}?sig`],
  ]);
});

test('rejects two checksums for one package', async () => {
  await expect(packagesIn(`${hash}  a/${file}\n${'0'.repeat(64)}  b/${file}`)).rejects.toThrow(
    'different checksums',
  );
});
