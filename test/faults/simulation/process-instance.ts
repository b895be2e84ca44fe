// The lifetime of a simulated process. When it ends, its timers, disk access and pending promises stop silently.

import type { Files } from '../../../shared/agent/state/files.ts';
import type { Clock, Timer } from '../../../shared/async/clock.ts';

export class ProcessInstance {
  readonly #end = new AbortController();

  /** Aborted when the process exits. */
  get ended(): AbortSignal {
    return this.#end.signal;
  }

  get hasExited(): boolean {
    return this.#end.signal.aborted;
  }

  end(): void {
    this.#end.abort(new Error('the process exited'));
  }

  /** Starts work unless the process has exited. The promise never settles after the exit. */
  during<T>(start: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.hasExited) return;
      start().then(
        (value) => this.hasExited || resolve(value),
        (error) => this.hasExited || reject(error),
      );
    });
  }

  /** Wraps a clock so that its timers are cancelled when the process exits. `offsetMs` shifts its wall time. */
  clock(of: Clock, offsetMs = () => 0): Clock {
    const timers = new Set<Timer>();
    this.ended.addEventListener('abort', () => {
      for (const timer of timers) timer.cancel();
    });
    return {
      now: () => of.now() + offsetMs(),
      monotonic: () => of.monotonic(),
      setTimer: (ms, callback) => {
        if (this.hasExited) return { cancel: () => {} };
        const timer = of.setTimer(ms, () => {
          timers.delete(timer);
          callback();
        });
        timers.add(timer);
        return {
          cancel: () => {
            timers.delete(timer);
            timer.cancel();
          },
        };
      },
    };
  }

  /** Wraps a disk so that no operation starts or returns after the process exits. */
  files(of: Files): Files {
    return {
      read: (path) => this.during(() => of.read(path)),
      list: (path) => this.during(() => of.list(path)),
      mode: (path) => this.during(() => of.mode(path)),
      makeDirectory: (path) => this.during(() => of.makeDirectory(path)),
      write: (path, content, mode) => this.during(() => of.write(path, content, mode)),
      rename: (from, to) => this.during(() => of.rename(from, to)),
      remove: (path) => this.during(() => of.remove(path)),
      sync: (directory) => this.during(() => of.sync(directory)),
    };
  }
}

/** Tracks work that takes real time, such as signing. The fake clock does not advance while any is pending. */
export class RealWork {
  #pending = 0;

  get isPending(): boolean {
    return this.#pending > 0;
  }

  /** Tracks every call of an object whose methods are all asynchronous. */
  tracking<T extends object>(target: T): T {
    return new Proxy(target, {
      get:
        (_, name) =>
        (...args: unknown[]) =>
          this.track(Object(target)[name](...args)),
    });
  }

  async track<T>(work: Promise<T>): Promise<T> {
    this.#pending += 1;
    return await work.finally(() => {
      this.#pending -= 1;
    });
  }
}
