import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { reportedFailure } from '../../../shared/agent/state/known-secrets.ts';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { readState } from '../control/state-dir.ts';

/** The service `app` has the secret. The hooks of `worker` print every value that its file has ever had. */
class Node extends LinuxAgentHarness {
  #count = 0;

  constructor() {
    super();
    const hook = 'cut -d= -f2 $APP/app/env >>$ROOT/seen; echo saw $(cat $ROOT/seen); ! test -e $ROOT/broken';
    const service = (name: string, activate: string) => ({ paths: [join(this.allowed, name)], activate });
    this.services = { app: service('app', 'true'), worker: { ...service('worker', hook), rollback: hook } };
  }

  get manifest(): string {
    return readFileSync(manifestPath(this.stateDir), 'utf8');
  }

  deliver(password: string | undefined, listsValues = true): Promise<boolean> {
    const worker = this.file('worker/conf', String(++this.#count));
    if (password === undefined) return this.provision({ files: [worker] });
    const env = this.file('app/env', `PASSWORD=${password}\n`);
    const values = listsValues ? [{ name: 'pw', value: new Secret(password) }] : undefined;
    return this.provision({
      files: [env, worker],
      secrets: { paths: [env.path], standardFiles: false, values },
    });
  }

  async failWith(password: string) {
    writeFileSync(join(this.root, 'broken'), '');
    await this.deliver(password);
    const state = await readState(this.stateDir);
    return state && reportedFailure(state);
  }
}

test('masks the new, the installed and a rotated value, in the report and in the log', async () => {
  const node = new Node();
  await node.deliver('first-planted');
  await node.deliver('4821');
  const failure = await node.failWith('third-sown');
  expect(failure).toMatchObject({ secretsMasked: true, rollbackFailed: true });
  expect(failure?.message).toContain('saw [secret] [secret] [secret]');
  expect(`${failure?.message}${node.logged}`).not.toMatch(/planted|4821|sown/);
});

test('does not claim to have masked a value that it was not told', async () => {
  const node = new Node();
  await node.deliver('first-planted', false);
  expect((await node.failWith('second-sown'))?.secretsMasked).toBeUndefined();
});

test('does not claim it either after an older agent has rewritten the manifest', async () => {
  const node = new Node();
  await node.deliver('first-planted');
  writeFileSync(
    manifestPath(node.stateDir),
    JSON.stringify({ ...JSON.parse(node.manifest), known_secrets: undefined }),
  );
  await node.boot();
  expect((await node.failWith('second-sown'))?.secretsMasked).toBeUndefined();
});

test('deletes a value with the last file that holds it', async () => {
  const node = new Node();
  await node.deliver('first-planted');
  expect(node.manifest).toContain('planted');
  await node.deliver(undefined);
  expect(node.manifest).not.toContain('known_secrets');
});

test("masks a dropped secret that a failed hook has printed, because a daemon's log can still have it", async () => {
  const node = new Node();
  node.services = {
    ...node.services,
    app: {
      paths: [join(node.allowed, 'app')],
      activate: 'cat $APP/app/env >>$ROOT/seen; cat $ROOT/seen; false',
      rollback: 'true',
    },
  };
  await node.deliver('first-planted');
  await node.deliver(undefined);
  await node.deliver(undefined);
  writeFileSync(join(node.root, 'broken'), '');
  await node.deliver(undefined);
  expect(await node.failure()).toContain('saw PASSWORD=[secret]');
});

test('keeps a value while a dropped file that was left in place holds it', async () => {
  const node = new Node();
  node.write('app/env', "the machine's own");
  await node.deliver('first-planted');
  await node.deliver(undefined);
  expect(node.read('app/env')).toContain('planted');
  expect(node.manifest).toContain('planted');
});

test('deletes the values when the disk boots under another name', async () => {
  const node = new Node();
  await node.deliver('first-planted');
  node.identity = 'clone' as Identity;
  await node.boot();
  expect(node.manifest).not.toContain('planted');
});
