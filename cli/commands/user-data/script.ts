// Assembles a node's script from the POSIX shell files in shell/ and its parameters.

import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { userDataNotice } from '../../options/token.ts';
import { scriptGuard } from '../../script-guard.ts';
import { type Installation, isForServer } from './installation.ts';
import { parameters } from './script-parameters.ts';

/** A terminal echoes up to 4 KiB before its reader has run the first command. */
const echoedBytes = 5 * 1024;

/**
 * Separates the parts of a server's script. Before the commands, it outlasts the input that sudo's password prompts
 * discard at a terminal. After them, it keeps the package out of the shell's input buffer, which dash fills with 8 KiB.
 */
const serverPadding = padding(64 * 1024);

/** Returns the commands for `sh -c`. */
export function commands(installation: Installation): string {
  return `${functions(installation)}${parameters(installation)}${steps(installation)}`;
}

/** Returns a script that can be run as a file or piped to a shell. A carried package must be appended to it. */
export function script(installation: Installation): string {
  const beforeCommands = isForServer(installation)
    ? serverPadding
    : padding(echoedBytes - functions(installation).length);
  // A shell runs a group only once it has read all of it, so a script that is cut runs none of the commands.
  return `${scriptGuard}${userDataNotice}
${shellFile('terminal')}${beforeCommands}{
${commands(installation)}exit
}
${installation.carried === undefined ? '' : serverPadding}`;
}

/** Leaves out the files that the script does not use, because clouds limit the size of user data. */
function functions(installation: Installation): string {
  const { packages, agentPackages, carried, files } = installation;
  const isServer = isForServer(installation);
  const downloads = agentPackages.length > 0;
  const installs = isServer || downloads || packages.length > 0;
  const isUsed = {
    common: true,
    retry: installs,
    deb: installs,
    rpm: installs,
    install: installs,
    agent: downloads || carried !== undefined,
    download: downloads,
    receive: carried !== undefined,
    files: files.length > 0,
    'server-checks': isServer,
  };
  const code = Object.entries(isUsed)
    .map(([name, used]) => (used ? shellFile(name) : ''))
    .join('');
  return installation.isCompressed ? compress(code) : code;
}

function compress(code: string): string {
  const encoded = gzipSync(code, { level: 9 }).toString('base64');
  return `code=$(echo ${encoded} | command -p base64 -d | command -p gzip -d) || exit 1\neval "$code"\n`;
}

function steps(installation: Installation): string {
  return `${shellFile(isForServer(installation) ? 'server' : 'first-boot')}${shellFile('start')}`;
}

/** Returns the file without its comments, empty lines and indentation. */
function shellFile(name: string): string {
  const lines = readFileSync(new URL(`shell/${name}.sh`, import.meta.url), 'utf8').split('\n');
  const code = lines.map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('#'));
  return `${code.join('\n')}\n`;
}

/** Returns comment lines of at least that size. */
function padding(bytes: number): string {
  const line = `#${'-'.repeat(62)}\n`;
  return line.repeat(Math.max(0, Math.ceil(bytes / line.length)));
}
