// Runs real helper processes that return files.

import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { maxFilesBytes } from '../../shared/model/node-files.ts';
import { HelperHarness, inputOf } from './helper-support.ts';

const { signal } = new AbortController();
let harness: HelperHarness;

beforeEach(async () => {
  harness = await HelperHarness.open();
});

afterEach(() => harness.close());

/** Writes a helper that prints `output` for each input line, which works in both modes. */
async function helperPrinting(output: string | Buffer): Promise<[string]> {
  await writeFile(join(harness.folder, 'reply'), output);
  return [await harness.script('while read -r line; do cat "$FOLDER/reply"; echo; done')];
}

function replyWith(content: Buffer): string {
  const wrapped = content.toString('base64').replaceAll(/.{76}/g, '$&\n');
  const files = [{ path: '/big', encoding: 'base64', content: wrapped }];
  return JSON.stringify({ identity: inputOf().identity, files });
}

describe.each(['exec', 'persistent'] as const)('helper_mode %s', (mode) => {
  const options = { mode, timeoutMs: 60_000 };

  it('accepts 16 MiB of base64 content with features.files', async () => {
    const content = randomBytes(maxFilesBytes);
    const helper = harness.helper(await helperPrinting(replyWith(content)), {
      ...options,
      filesEnabled: true,
    });
    const { files } = await helper.ask(inputOf(), signal);
    expect(files[0]?.content.equals(content)).toBe(true);
  });

  it.each([
    [8, false],
    [32, true],
  ])('limits the output to %i MiB if features.files is %s', async (mebibytes, filesEnabled) => {
    const limit = mebibytes * 2 ** 20;
    const helper = harness.helper(await helperPrinting('{}'.padEnd(limit + 1)), { ...options, filesEnabled });
    await expect(helper.ask(inputOf(), signal)).rejects.toMatchObject({
      reason: 'HELPER_TOO_LARGE',
      message: expect.stringContaining(String(limit)),
    });
  });
});

it('rejects text content that is not UTF-8', async () => {
  const output = Buffer.from('{"files":[{"path":"a","content":"café"}]}', 'latin1');
  const helper = harness.helper(await helperPrinting(output), { filesEnabled: true });
  await expect(helper.ask(inputOf(), signal)).rejects.toMatchObject({ reason: 'HELPER_INVALID' });
});

it('rejects a reply with files if features.files is off', async () => {
  const helper = harness.helper(await helperPrinting(replyWith(Buffer.from('x'))));
  await expect(helper.ask(inputOf(), signal)).rejects.toMatchObject({ reason: 'HELPER_INVALID' });
});
