// Wraps a fake disk so that its power loss can crash the whole simulated machine.

import type { Files } from '../../../shared/agent/state/files.ts';
import { PowerLossError } from '../../support/fakes/crashing-files.ts';

/** @param onPowerLoss called when an operation fails with PowerLossError */
export function withPowerLossCallback(files: Files, onPowerLoss: () => void): Files {
  const guarded = <T>(work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => {
      if (error instanceof PowerLossError) onPowerLoss();
      throw error;
    });
  return {
    read: (path) => guarded(files.read(path)),
    list: (path) => guarded(files.list(path)),
    mode: (path) => guarded(files.mode(path)),
    makeDirectory: (path) => guarded(files.makeDirectory(path)),
    write: (path, content, mode) => guarded(files.write(path, content, mode)),
    rename: (from, to) => guarded(files.rename(from, to)),
    remove: (path) => guarded(files.remove(path)),
    sync: (directory) => guarded(files.sync(directory)),
  };
}
