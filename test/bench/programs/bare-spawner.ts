// Usage: bare-spawner.ts PROGRAM ARGUMENTS. Prints READY, then spawns the program for each input line {id, input} and
// prints its output as a line {id, output}.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

const [program = '', ...args] = process.argv.slice(2);

createInterface({ input: process.stdin })
  .on('line', (line) => run(JSON.parse(line)))
  .on('close', () => process.exit());
process.stdout.write('READY\n');

function run({ id, input }: { readonly id: number; readonly input: string }): void {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'ignore'] });
  const pieces: Buffer[] = [];
  child.stdout.on('data', (piece: Buffer) => void pieces.push(piece));
  child.on('close', () => {
    process.stdout.write(`${JSON.stringify({ id, output: Buffer.concat(pieces).toString() })}\n`);
  });
  // Ignore EPIPE from a helper that exits without reading its input.
  child.stdin.on('error', () => {});
  child.stdin.end(input);
}
