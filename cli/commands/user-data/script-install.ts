// Builds the shell commands that install packages, with retries.

import { formatDuration } from '../../../shared/config/durations.js';
import { quoteWord } from '../../../shared/process/shell-words.js';

/**
 * A command returns `$permanent` if waiting is unlikely to help, which ends the retries after 30 seconds.
 * The deadline uses the uptime, because the clock often jumps during the first boot.
 */
export function retryFunction(seconds: number): string {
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
export function installFunctions(retrySeconds: number): string {
  return `apt_get() {
  DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=${Math.min(retrySeconds, 30)} -o DPkg::Options::=--force-confold "$@"
}
no_usable_package() {
  grep -Eiq 'Unable to locate package|no installation candidate|No match for argument|without --allow-downgrades|unmet dependencies|nothing provides' "$log" && ! grep -Eq 'Failed to (fetch|download)' "$log"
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

export function installPackages(packages: readonly string[]): string[] {
  if (packages.length === 0) return [];
  const what = `cannot install ${packages.join(' ')}`;
  const commands = `if has apt-get; then install=apt_install
elif has dnf; then install=dnf_install
else fail ${quoteWord(`${what}: this machine has neither apt-get nor dnf`)}
fi
say ${quoteWord(`installing ${packages.join(' ')}`)}
retry ${quoteWord(what)} $install ${packages.map(quoteWord).join(' ')}`;
  return [commands];
}

/**
 * dnf fails if it cannot reach a repository, although the package rarely needs one. SLIPWAY_UPGRADE_VERSION keeps the package
 * from starting the agent, whose first activation the script's own restart could interrupt.
 */
export const installAgent = `install_rpm() { dnf_install --disablerepo='*' "$1" || dnf_install "$1"; }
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
