// Builds the POSIX shell commands that install and start the agent on a node.

import { formatDuration } from '../../../shared/config/durations.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import type { AgentPackage } from './agent-packages.js';

export interface Installation {
  /** Names for the distribution's package manager. */
  readonly packages: readonly string[];
  /** The node takes the first that fits. Empty if its image has the agent. */
  readonly agentPackages: readonly AgentPackage[];
  /** How long the node retries each download and installation. */
  readonly retrySeconds: number;
}

/** The parts that cloud-init handles by itself in a cloud-config document. */
export interface Setup {
  /** Only root may read them: besides the token, the settings can hold a proxy's password. */
  readonly files: readonly { readonly path: string; readonly content: string }[];
  readonly sshKeys: readonly string[];
}

/**
 * SSH keys come first, so that an operator can log in after a failure. The agent's package is verified before anything
 * else changes, and the agent starts after everything else is in place.
 */
export function script(
  { packages, agentPackages, retrySeconds }: Installation,
  { files, sshKeys }: Setup,
): string {
  const hasAgent = agentPackages.length > 0;
  const lines = [
    prelude,
    ...(sshKeys.length > 0 ? [authorizeFunction] : []),
    ...sshKeys.map((key) => `authorize ${quoteWord(key)} || report "cannot authorize an SSH key"`),
    ...(hasAgent || packages.length > 0 ? [retryFunction(retrySeconds), installFunctions(retrySeconds)] : []),
    ...(hasAgent ? [choose(agentPackages), download] : []),
    ...(packages.length > 0 ? [installPackages(packages)] : []),
    ...(files.length > 0 ? [writeFunction] : []),
    ...files.map(({ path, content }) => {
      return `step ${quoteWord(`cannot write ${path}`)} write_file ${quoteWord(path)} ${quoteWord(content)}`;
    }),
    ...(hasAgent ? [installAgent] : []),
    'step "cannot enable the agent; it needs systemd, and must be in the image or at --package-url" systemctl enable slipway-agent.service',
    // The agent waits for cloud-init, so this script must not wait for the agent.
    'step "cannot start the agent" systemctl restart --no-block slipway-agent.service',
  ];
  return `${lines.join('\n')}\n`;
}

/** `$log` holds the output of the last command if it failed, so that the console shows the cause. */
const prelude = `set -eu +x
log=/dev/null
has() { command -v "$1" >/dev/null; }
report() {
  printf 'slipway: %s\\n' "$1" >&2
  [ ! -w /dev/console ] || (tail -n 15 "$log" >>/dev/console; printf 'slipway: %s\\n' "$1" >>/dev/console) 2>/dev/null || true
}
fail() { report "$1"; exit 1; }
directory=$(mktemp -d) || fail "cannot create a temporary directory"
trap 'rm -rf "$directory"' EXIT
log=$directory/log
logged() {
  : >"$log"
  "$@" </dev/null >>"$log" 2>&1 && status=0 || status=$?
  cat "$log" >&2 || true
  [ $status = 0 ] && : >"$log"
}
step() { what=$1; shift; logged "$@" || fail "$what"; }`;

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
retry() {
  what=$1; shift
  deadline=$(($(now) + ${seconds})) delay=1 repeats=0
  until logged "$@"; do
    repeats=$((status == permanent ? repeats + 1 : 0))
    [ $repeats -lt 6 ] || fail "$what; the error looks permanent"
    [ "$(now)" -lt $deadline ] || fail "$what; gave up after ${formatDuration(seconds * 1000)}"
    printf 'slipway: %s; retrying in %ss\\n' "$what" $delay >&2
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
unknown_package() {
  grep -Eq 'Unable to locate package|no installation candidate|No match for argument' "$log" && ! grep -Eq 'Failed to (fetch|download)' "$log"
}
apt_install() {
  apt_get install "$@" && return
  if grep -q 'dpkg was interrupted' "$log"; then DEBIAN_FRONTEND=noninteractive dpkg --force-confold --configure -a; fi
  : >"$log"
  apt_get update && updated=true || updated=false
  apt_get install "$@" && return
  if $updated && unknown_package; then return $permanent; else return 1; fi
}
dnf_install() {
  dnf install -y --setopt=exit_on_lock=True "$@" && return
  if unknown_package; then return $permanent; else return 1; fi
}`;
}

function installPackages(packages: readonly string[]): string {
  const what = `cannot install ${packages.join(' ')}`;
  return `if has apt-get; then install=apt_install
elif has dnf; then install=dnf_install
else fail ${quoteWord(`${what}: this machine has neither apt-get nor dnf`)}
fi
retry ${quoteWord(what)} $install ${packages.map(quoteWord).join(' ')}`;
}

const installers = { deb: 'apt-get', rpm: 'dnf', tar: 'tar' };
const machines = { amd64: 'x86_64', arm64: 'aarch64' };

function choose(agentPackages: readonly AgentPackage[]): string {
  const branches = agentPackages.map(({ url, sha256, name }) => {
    const fits = name && `[ "$machine" = ${machines[name.architecture]} ] && has ${installers[name.format]}`;
    return `if ${fits ?? 'true'}; then\n  url=${quoteWord(url.href)} expected=${sha256}\nel`;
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
 * A 4xx status other than 408 and 42x counts as permanent. So does the same wrong hash again, because a download
 * without a length can end early without an error. The content decides the format, because a URL need not have a file name.
 */
const download = `package=$directory/slipway-agent previous=
download() {
  if has curl; then
    curl -fsSLg --connect-timeout 20 --speed-limit 1000 --speed-time 60 -o "$package" "$url"
  else
    # wget prints the URL, whose query can be a secret.
    wget -nv --tries 1 --timeout 60 -O "$package" "$url" 2>"$log.wget" || { cut -d'?' -f1 "$log.wget"; false; }
  fi || if grep -Eiq 'error:? 4(0[0-79]|1[0-9])' "$log"; then return $permanent; else return 1; fi
  actual=$(sha256sum <"$package" | cut -c1-64)
  [ "$actual" != "$expected" ] || return 0
  echo "the agent package has the SHA-256 $actual instead of $expected"
  if [ "$actual" = "\${previous:-$actual}" ]; then previous=$actual; return $permanent; else previous=$actual; return 1; fi
}
has curl || has wget || fail "cannot download the agent package: this machine has neither curl nor wget"
retry "cannot download the agent package, so nothing was installed" download
case $(od -An -N4 -tx1 "$package" | tr -d ' ') in
  213c6172) format=deb installer=apt-get ;;
  edabeedb) format=rpm installer=dnf ;;
  *) format=tar.gz installer=tar ;;
esac
has $installer || fail "the agent package is a .$format, and this machine has no $installer; nothing was installed"
mv "$package" "$package.$format"`;

/** dnf fails if it cannot reach a repository, although the package rarely needs one. */
const installAgent = `install_rpm() { dnf_install --disablerepo='*' "$1" || dnf_install "$1"; }
case $format in
  deb) retry "cannot install the agent package" apt_install "$package.deb" ;;
  rpm) retry "cannot install the agent package" install_rpm "$package.rpm" ;;
  *)
    step "cannot unpack the agent package" tar -xzf "$package.tar.gz" -C /usr/local --no-overwrite-dir
    agent=/usr/local/bin/slipway-agent
    [ ! -e "$agent" ] || step "the agent does not run on this $machine machine" "$agent" --version
    ;;
esac`;
