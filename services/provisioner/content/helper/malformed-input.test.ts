import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { splitWords, WordsError } from '../../../../shared/process/shell-words.ts';
import { errorOf, mutationsOf, seeded } from '../../../../test/support/mutations.ts';
import { parseReply } from './reply.ts';
import { encodeFrame, FrameReader } from './spawner/frames.ts';
import { decodeFromSpawner, encodeMessage } from './spawner/protocol.ts';

function expectReplyOrRejection(text: string): void {
  const error = errorOf(() => parseReply(text, { filesEnabled: true }));
  if (error !== undefined) expect(error).toMatchObject({ reason: 'HELPER_INVALID' });
}

it('parses a mutated helper reply or rejects it as HELPER_INVALID', async () => {
  const path = new URL('../../../../test/vectors/helper-replies.json', import.meta.url);
  const { vectors } = JSON.parse(readFileSync(path, 'utf8')) as { vectors: { stdout: string }[] };
  const replies = mutationsOf(vectors.map(({ stdout }) => Buffer.from(stdout)));
  await fc.assert(
    fc.property(replies, (bytes) => expectReplyOrRejection(bytes.toString())),
    seeded,
  );
});

it('parses a helper reply with values of any type or rejects it as HELPER_INVALID', async () => {
  const key = fc.constantFrom(
    ...['defer', 'retry_after', 'shutdown', 'msg', 'upgrade', 'configuration', 'server_claims', 'exp'],
    ...['permissions', 'action_policies', 'files', 'path', 'content', 'encoding', 'mode', '__proto__'],
  );
  const { object } = fc.letrec((tie) => ({
    object: fc.dictionary(key, tie('value'), { maxKeys: 4 }),
    value: fc.oneof(
      { maxDepth: 3 },
      fc.jsonValue({ maxDepth: 1 }),
      tie('object'),
      fc.array(tie('object'), { maxLength: 2 }),
    ),
  }));
  await fc.assert(
    fc.property(object, (reply) => expectReplyOrRejection(JSON.stringify(reply))),
    seeded,
  );
});

it('splits any text into words that are no longer than it, or throws WordsError', async () => {
  const unit = fc.constantFrom(...'a \t\n\r\'"\\$`\0é\ud800');
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 60 }), (text) => {
      const error = errorOf(() => splitWords(text));
      if (error === undefined) expect(splitWords(text).join('').length).toBeLessThanOrEqual(text.length);
      else expect(error).toBeInstanceOf(WordsError);
    }),
    seeded,
  );
});

it('decodes a corrupt spawner stream without throwing or reading past its end', async () => {
  const report = { end: { kind: 'KILLED' }, stderr: 'x', stderrBytes: 1 } as const;
  const stream = Buffer.concat([
    encodeMessage({ type: 'STARTED', pid: 42 }),
    encodeMessage({ type: 'OUTPUT', id: 1, chunk: Buffer.from('{}') }),
    encodeMessage({ type: 'ENDED', id: 1, report }),
  ]);
  await fc.assert(
    fc.property(mutationsOf([stream]), fc.nat(), (bytes, cut) => {
      const reader = new FrameReader();
      const at = cut % (bytes.length + 1);
      const frames = [...reader.push(bytes.subarray(0, at)), ...reader.push(bytes.subarray(at))];
      const consumed = Buffer.concat(frames.map(({ kind, id, payload }) => encodeFrame(kind, id, payload)));
      expect(consumed.equals(bytes.subarray(0, consumed.length))).toBe(true);
      for (const message of frames.map(decodeFromSpawner)) {
        if (message?.type === 'ENDED') expect(message.report.end.kind).toBeDefined();
      }
    }),
    seeded,
  );
});
