#!/usr/bin/env node

// Entry point of the `slipway` command. Adapts `process` to the Terminal interface that commands use.

import { isatty } from 'node:tty';
import { readTextStream } from '../shared/files/text-file.ts';
import { disableDebuggerSignal, exitOnSignals, stopSignals } from '../shared/process/early-signals.ts';
import { exitOnOldNode } from '../shared/process/node-version.ts';
import { DeferredStop } from './deferred-stop.ts';
import { standardOutput } from './output.ts';
import { guardScript } from './script-guard.ts';
import { serviceNames } from './terminal.ts';

disableDebuggerSignal(process);

const args = process.argv.slice(2);
const output = standardOutput(process);
const guardedOutput = guardScript(args, output.out);

exitOnOldNode('slipway', process);

// A service must handle stop signals from the start, while its modules are still loading.
if (serviceNames.some((name) => name === args[0])) exitOnSignals(process);

// npm runs scripts in the project folder, but relative paths refer to the caller's directory.
const { INIT_CWD: calledFrom, npm_lifecycle_event: script } = process.env;
if (script === 'slipway' && calledFrom !== undefined) process.chdir(calledFrom);

const deferredStop = new DeferredStop(process);

const { runSlipway } = await import('./slipway.ts');
process.exitCode = await runSlipway(args, {
  ...output,
  ...guardedOutput,
  readInput: (maxBytes, options) => readTextStream(process.stdin, maxBytes, options),
  openInput: () => process.stdin,
  ask: isatty(0) ? async (question) => (await import('./ask.ts')).ask(question, process) : undefined,
  askHidden: isatty(0)
    ? async (question) => (await import('./ask.ts')).askHidden(question, process)
    : undefined,
  now: () => new Date(),
  env: process.env,
  columns: process.stdout.isTTY ? process.stdout.columns || 80 : undefined,
  errColumns: process.stderr.isTTY ? process.stderr.columns || 80 : undefined,
  timeZone: undefined,
  onStop: (callback) => {
    for (const signal of stopSignals) process.once(signal, callback);
  },
  deferStop: () => deferredStop.begin(),
  runService: async (name, flags) =>
    (await import('./commands/services/run.ts')).runService(name, flags, process),
});
if (process.exitCode !== 0) deferredStop.raise();
