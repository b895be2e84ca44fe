// npm's `prepare` script: builds dist/ for `npm pack` and for installs from a git URL.
// It may run before any dependency is installed, so it imports none.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';

const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';

function npm(...args: readonly string[]): void {
  // These flags override settings inherited from `npm install --global` and `npm pack --dry-run`.
  const flags = ['--no-global', '--location=project', '--no-dry-run'];
  // Standard output belongs to the calling npm: scripts read the tarball's name from it.
  execFileSync('npm', [...args, ...flags], { stdio: ['ignore', process.stderr, process.stderr] });
}

/**
 * Works around a bug in `npm install --global GIT_URL`; see development/decisions/packaging.md. npm's nested install
 * replaces the destination with a link to its temporary clone, which would dangle after the install.
 */
function removeLinkToTemporaryClone(): void {
  const destination = `${env.npm_config_global_prefix}/lib/node_modules/${env.npm_package_name}`;
  if (!existsSync(destination) || realpathSync(destination) !== realpathSync('.')) return;
  unlinkSync(destination);
  mkdirSync(destination);
}

// npm sets this variable in the nested install that it runs in the clone of a git dependency.
if (isGlobal && env._PACOTE_NO_PREPARE_ !== undefined) removeLinkToTemporaryClone();

const hasCompiler = existsSync('node_modules/typescript');
// `npm ci --omit=dev` in a checkout leaves out the compiler on purpose, and must keep an existing dist/.
const isProductionInstall = !hasCompiler && !isGlobal && ['ci', 'install'].includes(env.npm_command ?? '');

if (!isProductionInstall) {
  if (!hasCompiler) npm('ci', '--include=dev', '--ignore-scripts');
  npm('run', '--silent', 'build');
}
