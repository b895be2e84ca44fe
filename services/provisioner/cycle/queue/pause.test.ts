import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import { PauseFile } from '../../state/store/local/pause-file.ts';
import type { PauseStore } from '../../state/store/pause-store.ts';
import { OperatorPause, PauseNotKeptError } from './pause.ts';

let folder: string;
let sink: RecordingSink;
let calls: string[];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slipway-pause-'));
  sink = new RecordingSink();
  calls = [];
});

afterEach(() => rm(folder, { recursive: true }));

function newPause(store: PauseStore = new PauseFile(folder)): OperatorPause {
  return new OperatorPause({
    store,
    clock: new FakeClock(1_000),
    events: sink,
    signal: new AbortController().signal,
    paused: () => calls.push('paused'),
    resumed: () => calls.push('resumed'),
  });
}

describe("an operator's pause", () => {
  it('survives a restart with its caller and message', async () => {
    await newPause().pause('10.0.0.1', 'maintenance');
    const restarted = newPause();
    await restarted.restore();
    expect(restarted.record).toEqual({ since: 1_000, by: '10.0.0.1', message: 'maintenance' });
    expect(calls).toEqual(['paused', 'paused']);
    expect(sink.events).toEqual([{ type: 'PAUSED', by: '10.0.0.1', message: 'maintenance' }]);
  });

  it('stays ended after a resume and a restart', async () => {
    const pause = newPause();
    await pause.pause('', '');
    await pause.resume('', 'done');
    const restarted = newPause();
    await restarted.restore();
    expect(restarted.record).toBeUndefined();
    expect(calls).toEqual(['paused', 'resumed']);
    expect(await readdir(folder)).toEqual([]);
  });

  it('ignores a repeated pause or resume', async () => {
    const pause = newPause();
    await pause.pause('', 'first');
    await pause.pause('', 'second');
    expect(pause.record?.message).toBe('first');
    await pause.resume('', '');
    await pause.resume('', '');
    expect(calls).toEqual(['paused', 'resumed']);
    expect(sink.types).toEqual(['PAUSED', 'RESUMED']);
  });

  it('persists the last of several concurrent changes', async () => {
    const pause = newPause();
    await Promise.all([pause.pause('', 'a'), pause.resume('', ''), pause.pause('', 'b')]);
    const restarted = newPause();
    await restarted.restore();
    expect(restarted.record?.message).toBe('b');
  });

  it('takes effect but rejects if it cannot be persisted', async () => {
    const full = new Error('no space left on device');
    const pause = newPause({
      load: () => Promise.resolve(undefined),
      save: () => Promise.reject(full),
      clear: () => Promise.reject(full),
    });
    await expect(pause.pause('', '')).rejects.toThrow(PauseNotKeptError);
    expect(calls).toEqual(['paused']);
    await expect(pause.resume('', '')).rejects.toThrow(/no space left/);
    expect(calls).toEqual(['paused', 'resumed']);
  });
});

describe('the pause file', () => {
  it('counts as a pause even if it cannot be parsed', async () => {
    await writeFile(join(folder, 'paused.json'), '{"since":');
    expect(await new PauseFile(folder).load()).toEqual({ since: 0, by: '', message: '' });
  });

  it('fails with an error that names the file if it cannot be read', async () => {
    await mkdir(join(folder, 'paused.json'));
    await expect(new PauseFile(folder).load()).rejects.toThrow(join(folder, 'paused.json'));
  });

  it('tolerates a missing folder and creates it on save', async () => {
    const file = new PauseFile(join(folder, 'state'));
    expect(await file.load()).toBeUndefined();
    await file.clear();
    await file.save({ since: 5, by: '', message: 'x' });
    expect(JSON.parse(await readFile(join(folder, 'state', 'paused.json'), 'utf8'))).toMatchObject({
      since: 5,
    });
  });
});
