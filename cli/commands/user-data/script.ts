// Builds the POSIX shell commands that install and start the agent on a node.

import type { HttpProxy } from '../../../shared/agent/call-home/connect-proxy.js';
import { formatDuration } from '../../../shared/config/durations.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import type { AgentPackage } from './agent-packages.js';
import { agentSettingsPath, proxyUrlOf } from './agent-settings.js';
import type { CarriedPackage } from './carried-package.js';
import { checkServer, keepConfiguredNode, receiveCommands } from './script-carried.js';
import { downloadCommands, type ScriptProxy } from './script-download.js';
import { installers, machines } from './script-platforms.js';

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

/**
 * SSH keys come before a download, so that an operator can log in after a failure. The agent's package is verified before
 * anything else changes, and the agent starts after everything else is in place.
 */
export function script(installation: Installation, { files, sshKeys }: Setup): string {
  const { packages, agentPackages, carried, proxy, retrySeconds, waitSeconds } = installation;
  const downloads = agentPackages.length > 0;
  const hasAgent = downloads || carried !== undefined;
  const settings = files.find(({ path }) => path === agentSettingsPath)?.content ?? '';
  const awaitResult = waitSeconds === undefined ? '' : 'await_result';
  const lines = [
    prelude,
    `quiet=${carried !== undefined || waitSeconds !== undefined}`,
    ...(waitSeconds === undefined ? [] : [awaitFunction(waitSeconds)]),
    ...(carried
      ? [
          checkServer(installation.discovery),
          keepConfiguredNode(settings, awaitResult),
          receiveCommands(carried),
        ]
      : []),
    ...(sshKeys.length > 0 ? [authorizeFunction] : []),
    ...sshKeys.map((key) => `authorize ${quoteWord(key)} || report "cannot authorize an SSH key"`),
    ...(hasAgent || packages.length > 0 ? [retryFunction(retrySeconds), installFunctions(retrySeconds)] : []),
    ...(downloads ? [choose(agentPackages), downloadCommands(scriptProxy(proxy, files))] : []),
    ...(packages.length > 0 ? [installPackages(packages)] : []),
    ...(files.length > 0 ? [writeFunction] : []),
    ...files.map(({ path, content }) => {
      return `step ${quoteWord(`cannot write ${path}`)} write_file ${quoteWord(path)} ${quoteWord(content)}`;
    }),
    ...(hasAgent ? [installAgent] : []),
    'step "cannot enable the agent; it needs systemd, and must be in the image or at --package-url" systemctl enable slipway-agent.service',
    ...(waitSeconds === undefined
      ? // The agent waits for cloud-init, so user data must not wait for the agent.
        [startAgent('--no-block '), announceKey(installation.cloudInitTimeoutMs)]
      : [startAgent(''), awaitResult]),
  ];
  return `${lines.join('\n')}\n`;
}

function startAgent(flags: string): string {
  return `step "cannot start the agent" systemctl restart ${flags}slipway-agent.service`;
}

function awaitFunction(seconds: number): string {
  return `await_result() {
  slipway-agent --help </dev/null | grep -q '^  wait ' ||
    fail 'this version of the agent cannot report its result; see "slipway fleet"'
  say "waiting for the site"
  slipway-agent wait --config ${quoteWord(agentSettingsPath)} --timeout ${seconds}s </dev/null
}`;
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
log=/dev/null cause=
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

/**
 * A command returns `$permanent` if waiting is unlikely to help, which ends the retries after 30 seconds.
 * The deadline uses the uptime, because the clock often jumps during the first boot.
 */
function retryFunction(seconds: number): string {
  return `permanent=99
now() { cut -d. -f1 /proc/uptime; }
set_deadline() { deadline=$(($(now) + ${seconds})); }
retry() {
  what=$1; shift
  set_deadline
  delay=1 repeats=0
  until logged "$@"; do
    repeats=$((status == permanent ? repeats + 1 : 0))
    [ $repeats -lt 6 ] || fail "$what$cause; the error looks permanent"
    [ "$(now)" -lt $deadline ] || fail "$what$cause; gave up after ${formatDuration(seconds * 1000)}"
    say "$what$cause; retrying in \${delay}s"
    sleep $delay
    delay=$((delay < 8 ? delay * 2 : 15))
  done
}`;
}

/** A new machine's package lists are often missing or out of date, so a name is unknown only after they are refreshed. */
function installFunctions(retrySeconds: number): string {
  return `apt_get() {
  DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=${Math.min(retrySeconds, 30)} -o DPkg::Options::=--force-confold "$@"
}
no_usable_package() {
  grep -Eq 'Unable to locate package|no installation candidate|No match for argument|without --allow-downgrades' "$log" && ! grep -Eq 'Failed to (fetch|download)' "$log"
}
apt_install() {
  apt_get install "$@" && return
  if grep -q 'dpkg was interrupted' "$log"; then DEBIAN_FRONTEND=noninteractive dpkg --force-confold --configure -a; fi
  : >"$log"
  apt_get update && updated=true || updated=false
  apt_get install "$@" && return
  if $updated && no_usable_package; then return $permanent; else return 1; fi
}
dnf_install() {
  dnf install -y --setopt=exit_on_lock=True "$@" && return
  if no_usable_package; then return $permanent; else return 1; fi
}`;
}

function installPackages(packages: readonly string[]): string {
  const what = `cannot install ${packages.join(' ')}`;
  return `if has apt-get; then install=apt_install
elif has dnf; then install=dnf_install
else fail ${quoteWord(`${what}: this machine has neither apt-get nor dnf`)}
fi
say ${quoteWord(`installing ${packages.join(' ')}`)}
retry ${quoteWord(what)} $install ${packages.map(quoteWord).join(' ')}`;
}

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

/**
 * dnf fails if it cannot reach a repository, although the package rarely needs one. SLIPWAY_UPGRADE_VERSION keeps the package
 * from starting the agent, whose first activation the script's own restart could interrupt.
 */
const installAgent = `install_rpm() { dnf_install --disablerepo='*' "$1" || dnf_install "$1"; }
say "installing the agent"
export SLIPWAY_UPGRADE_VERSION=
case $format in
  deb) retry "cannot install the agent package" apt_install "$package.deb" ;;
  rpm) retry "cannot install the agent package" install_rpm "$package.rpm" ;;
  *)
    step "cannot unpack the agent package" tar -xzf "$package.tar.gz" -C /usr/local --no-overwrite-dir
    agent=/usr/local/bin/slipway-agent
    [ ! -e "$agent" ] || step "the agent does not run on this $machine machine" "$agent" --version
    ;;
esac
unset SLIPWAY_UPGRADE_VERSION`;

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
