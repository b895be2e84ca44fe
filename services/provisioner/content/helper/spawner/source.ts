// Interfaces that the exec and persistent modes share.

import type { ProcessLoss, ProgramReport } from './protocol.ts';

export interface ProgramEvents {
  output(chunk: Buffer): void;
  /**
   * Called once, as the last event.
   *
   * @param release set if a persistent process answered. The process waits for this call: true reuses it, and false
   * kills it.
   */
  ended(report: ProgramReport, release?: (reusable: boolean) => void): void;
}

/** A program that is processing one input. */
export interface Program {
  /** Kills the process group. The result is reported as KILLED. */
  kill(): void;
  /** Stops reading stdout until resume() is called. */
  pause(): void;
  resume(): void;
}

/** Tracks process groups so that none outlives the spawner. */
export interface ProcessGroupListener {
  started(leader: number): void;
  /** @param loss set if a persistent process ended without failing a run */
  gone(leader: number, loss?: ProcessLoss): void;
}

/** Runs the program in one helper mode. */
export interface ProgramSource {
  /**
   * Sends an input to a process.
   *
   * @throws the system error if the program cannot be started
   */
  start(input: Buffer, events: ProgramEvents): Promise<Program>;
  /** Stops the idle processes and resolves when they have exited. */
  close(): Promise<void>;
}
