// Builds the POSIX shell commands that install and start the agent on a node.

import type { HttpProxy } from '../../../shared/agent/call-home/connect-proxy.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import type { AgentPackage } from './agent-packages.js';
import { agentSettingsPath, proxyUrlOf } from './agent-settings.js';
import type { CarriedPackage } from './carried-package.js';
import { packageText, receiveCommands } from './script-carried.js';
import { downloadCommands, type ScriptProxy } from './script-download.js';
import { installAgent, installFunctions, installPackages, retryFunction } from './script-install.js';
import { installers, machines } from './script-platforms.js';
import { asOneGroup, checkServer } from './script-server.js';

export interface Installation {
  /** Names for the distribution's package manager. */
  readonly packages: readonly string[];
  /** The node takes the first that fits. Empty if its image has the agent. */
  readonly agentPackages: readonly AgentPackage[];
  /** The package that the script itself contains, instead of `agentPackages`. */
  readonly carried: CarriedPackage | undefined;
  /** The agent's first discovery address, and its settings `proxy` and `cloud_init_timeout`. */
  readonly discovery: string;
  readonly proxy: HttpProxy | undefined;
  readonly cloudInitTimeoutMs: number;
  /** How long the node retries each download and installation. */
  readonly retrySeconds: number;
  /** How long the script waits for the node's result. Undefined if it does not. */
  readonly waitSeconds: number | undefined;
}

/** The parts that cloud-init handles by itself in a cloud-config document. */
export interface Setup {
  /** Only root may read them: besides the token, the settings can hold a proxy's password. */
  readonly files: readonly { readonly path: string; readonly content: string }[];
  readonly sshKeys: readonly string[];
}

/** Returns the commands for a first boot, or for a running server if the script carries the package or waits. */
export function script(installation: Installation, setup: Setup): string {
  const { carried, waitSeconds } = installation;
  if (carried === undefined && waitSeconds === undefined) return joinLines(bootCommands(installation, setup));
  return `${asOneGroup(joinLines(serverCommands(installation, setup)))}${carried ? packageText(carried) : ''}`;
}

function joinLines(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`;
}

/**
 * SSH keys come first, so that an operator can log in after a failure. The agent's package is verified before anything
 * else changes, and the agent starts after everything else is in place.
 */
function bootCommands(installation: Installation, { files, sshKeys }: Setup): string[] {
  const { packages, agentPackages, retrySeconds } = installation;
  const hasAgent = agentPackages.length > 0;
  return [
    prelude,
    ...authorize(sshKeys),
    ...(hasAgent || packages.length > 0 ? [retryFunction(retrySeconds), installFunctions(retrySeconds)] : []),
    ...download(installation, files),
    ...installPackages(packages),
    ...writeFiles(files),
    ...(hasAgent ? [installAgent] : []),
    enableAgent,
    ...startWithoutWaiting(installation),
  ];
}

/**
 * The agent's package comes first, so that nothing else changes if it does not fit. An agent from an earlier run of the
 * script can be configured during the installation, so the node is checked again before its settings change.
 */
function serverCommands(installation: Installation, { files, sshKeys }: Setup): string[] {
  const { packages, agentPackages, carried, discovery, retrySeconds, waitSeconds } = installation;
  const settings = files.find(({ path }) => path === agentSettingsPath)?.content ?? '';
  return [
    prelude,
    'quiet=true',
    checkServer({ settings, discovery, waitSeconds }),
    retryFunction(retrySeconds),
    installFunctions(retrySeconds),
    ...(carried ? [receiveCommands(carried)] : download(installation, files)),
    ...(carried || agentPackages.length > 0 ? [installAgent] : []),
    ...installPackages(packages),
    ...authorize(sshKeys),
    enableAgent,
    'keep_configured_node',
    ...writeFiles(files),
    ...(waitSeconds === undefined ? startWithoutWaiting(installation) : [restartAgent, 'await_result']),
  ];
}

const enableAgent =
  'step "cannot enable the agent; it needs systemd, and must be in the image or come from --release or --package-url" systemctl enable slipway-agent.service';

const restartAgent = 'step "cannot start the agent" systemctl restart slipway-agent.service';

/** The agent waits for cloud-init, so user data must not wait for the agent. */
function startWithoutWaiting({ cloudInitTimeoutMs }: Installation): string[] {
  return [
    'step "cannot start the agent" systemctl restart --no-block slipway-agent.service',
    announceKey(cloudInitTimeoutMs),
  ];
}

function authorize(keys: readonly string[]): string[] {
  const commands = keys.map((key) => `authorize ${quoteWord(key)} || report "cannot authorize an SSH key"`);
  return keys.length > 0 ? [authorizeFunction, ...commands] : [];
}

function download({ agentPackages, proxy }: Installation, files: Setup['files']): string[] {
  return agentPackages.length > 0 ? [choose(agentPackages), downloadCommands(scriptProxy(proxy, files))] : [];
}

function writeFiles(files: Setup['files']): string[] {
  const commands = files.map(
    ({ path, content }) =>
      `step ${quoteWord(`cannot write ${path}`)} write_file ${quoteWord(path)} ${quoteWord(content)}`,
  );
  return files.length > 0 ? [writeFunction, ...commands] : [];
}

/** A script that does not write the settings is itself a command line, so it reads the URL from their file. */
function scriptProxy(proxy: HttpProxy | undefined, files: Setup['files']): ScriptProxy | undefined {
  if (proxy === undefined) return undefined;
  const { address } = proxy;
  if (files.some(({ path }) => path === agentSettingsPath))
    return { address, urlWord: quoteWord(proxyUrlOf(proxy)) };
  return { address, urlWord: `$(grep '^proxy: ' ${quoteWord(agentSettingsPath)} | cut -d' ' -f2)` };
}

/**
 * `$log` holds the output of the last command if it failed, so that the console shows the cause. A full disk has no room
 * for that output, and curl does not name it, so `check_disk` tries a write and keeps the error in `$cause`.
 * With `$quiet`, a person is reading, and sees a command's output only if it fails. The script outlives a closed output,
 * as when an SSH connection breaks.
 */
const prelude = `set -eu +x
log=/dev/null cause= quiet=false
PATH=$PATH:/usr/local/bin
has() { command -v "$1" >/dev/null; }
digest() { sha256sum | cut -c1-64; }
field() { printf '%s\\n' "$state" | grep "^  .$1.: " | cut -d' ' -f4 | tr -d '",'; }
say() { printf 'slipway: %s\\n' "$1" >&2 || true; }
report() {
  say "$1"
  [ ! -w /dev/console ] || (tail -n 15 "$log" >>/dev/console; printf 'slipway: %s\\n' "$1" >>/dev/console) 2>/dev/null || true
}
fail() { report "$1"; exit 1; }
directory=$(mktemp -d 2>&1) || fail "cannot create a temporary directory: \${directory##*: }"
trap 'rm -rf "$directory"' EXIT
trap 'exit 1' HUP INT TERM
trap : PIPE
log=$directory/log
check_disk() {
  error=$(head -c 65536 /dev/zero 2>&1 >"$directory/probe") || cause=": cannot write to $directory: \${error##*: }"
  rm -f "$directory/probe"
  [ -z "$cause" ]
}
logged() {
  cause=
  : >"$log"
  "$@" </dev/null >>"$log" 2>&1 && status=0 || status=$?
  if [ $status != 0 ] || ! $quiet; then cat "$log" >&2 || true; fi
  if [ $status = 0 ]; then : >"$log"; else check_disk; return 1; fi
}
step() { what=$1; shift; logged "$@" || fail "$what$cause"; }`;

/** The extra newline ends a last line that has none. */
const authorizeFunction = `authorize() (
  umask 077
  ssh=\${HOME:-/root}/.ssh
  grep -qsxF -e "$1" "$ssh/authorized_keys" || { mkdir -p "$ssh" && printf '\\n%s\\n' "$1" >>"$ssh/authorized_keys"; }
)`;

/** printf is built into the shell, so the token is in no command line. An existing file would keep its mode. */
const writeFunction = `write_file() { mkdir -p "$(dirname "$1")" && rm -f "$1" && (umask 077; printf %s "$2" >"$1"); }`;

function choose(agentPackages: readonly AgentPackage[]): string {
  const branches = agentPackages.map(({ url, otherUrl, sha256, name }) => {
    const fits = name && `[ "$machine" = ${machines[name.architecture]} ] && has ${installers[name.format]}`;
    return `if ${fits ?? 'true'}; then\n  url=${quoteWord(url.href)} other_url=${quoteWord(otherUrl?.href ?? '')} expected=${sha256}\nel`;
  });
  const offered = agentPackages.flatMap(({ name }) =>
    name ? `${machines[name.architecture]} with ${installers[name.format]}` : [],
  );
  return `machine=$(uname -m)
${branches.join('')}se
  fail "no agent package fits this $machine machine; the user data has packages for: ${offered.join(', ')}"
fi`;
}

const keyPollSeconds = 5;
/** How long the agent may take to start, after its wait for cloud-init. */
const agentStartSeconds = 15 * 60;

/**
 * The agent creates its key only after cloud-init has finished, so a background job waits for it. Until the agent runs,
 * its status can show the key of the machine from which the image was taken.
 */
function announceKey(cloudInitTimeoutMs: number): string {
  const polls = Math.ceil((cloudInitTimeoutMs / 1000 + agentStartSeconds) / keyPollSeconds);
  return `announce_key() {
  trap '' HUP
  log=/dev/null polls=0
  while [ $polls -lt ${polls} ]; do
    state=$(slipway-agent status --json --config ${quoteWord(agentSettingsPath)}) || state=
    key=$(field nodeKey)
    if [ "$(field running)" = true ] && [ -n "$key" ]; then
      report "if this node needs approval, run: slipway identity approve $(field identity) $key"
      return
    fi
    sleep ${keyPollSeconds}
    polls=$((polls + 1))
  done
  report 'the agent has not reported a node key; see "journalctl -u slipway-agent"'
}
if has slipway-agent; then (exec </dev/null >/dev/null 2>&1; announce_key) & fi`;
}
