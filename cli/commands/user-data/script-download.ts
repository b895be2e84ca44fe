// Builds the shell commands with which a node downloads and verifies the agent's package.

import { quoteWord } from '../../../shared/process/shell-words.js';
import { stallSeconds } from './download.js';

export interface ScriptProxy {
  /** host:port. */
  readonly address: string;
  /** A shell word that expands to the URL, which may have a password. */
  readonly urlWord: string;
}

/** The commands read `$url`, `$other_url` and `$expected`, and leave the file `$package.$format`. */
export function downloadCommands(proxy: ScriptProxy | undefined): string {
  const route = proxy === undefined ? '' : ` through the proxy ${proxy.address}`;
  return `package=$directory/slipway-agent previous= furthest=0
${transferFunction(proxy)}
${downloadFunctions}
has curl || has wget || fail "cannot download the agent package: this machine has neither curl nor wget"
retry ${quoteWord(`cannot download the agent package${route}, so nothing was installed`)} download
${detectFormat}`;
}

/** The proxy's URL is in the environment, because every user can read a command line. */
function transferFunction(proxy: ScriptProxy | undefined): string {
  const useProxy =
    proxy === undefined
      ? ''
      : `
  http_proxy=${proxy.urlWord}
  export http_proxy https_proxy="$http_proxy"
  unset no_proxy NO_PROXY`;
  return `transfer() (${useProxy}
  if has curl; then
    exec curl -fsSLg -C - -w 'CONNECT status %{http_connect}' --connect-timeout ${stallSeconds} --speed-limit 1 --speed-time ${stallSeconds} -o "$package" "$url"
  fi
  if wget --help 2>&1 | grep -q no-hsts; then set -- --no-hsts; fi
  LC_ALL=C exec wget "$@" -c --progress=dot:giga --tries 1 --timeout ${stallSeconds} -O "$package" "$url"
)`;
}

/**
 * A broken transfer is resumed if the server can, and restarts the retry period if it got further than any before.
 * A full disk, and a 4xx status other than 408 and 42x, count as permanent. So does the same wrong hash again, because a
 * download without a length can end early without an error. wget prints the URL, whose query can be a secret.
 */
const downloadFunctions = `output_has() { printf '%s\\n' "$output" | grep -Eiq "$1"; }
transfer_failed() {
  if ! check_disk; then rm -f "$package"; return $permanent; fi
  printf '%s\\n' "$output" | grep -Ev '^$|^CONNECT status [02]00' | cut -d'?' -f1 | tail -n 3
  size=$(cat "$package" 2>/dev/null | wc -c)
  if [ "$size" -gt $furthest ]; then furthest=$size; set_deadline; fi
  if output_has 'error:? 407|CONNECT status 40[37]|tunneling failed: (Forbidden|Proxy Auth)'; then
    cause=": the proxy refused the request"
    return $permanent
  fi
  if output_has 'error:? 40[34]'; then tried=$url; url=\${other_url:-$url}; other_url=$tried; fi
  if output_has 'error:? 4(0[0-79]|1[0-9])|Authentication Failed'; then return $permanent; else return 1; fi
}
verify() {
  actual=$(digest <"$package")
  [ "$actual" != "$expected" ] || return 0
  # The server may have applied Content-Encoding: gzip.
  if [ "$(gzip -dc <"$package" 2>/dev/null | digest)" = "$expected" ]; then
    mv "$package" "$package.gz" && gzip -d "$package.gz"
    return
  fi
  rm -f "$package"
  echo "the agent package has the SHA-256 $actual instead of $expected"
  if [ "$actual" = "\${previous:-$actual}" ]; then previous=$actual; return $permanent; else previous=$actual; return 1; fi
}
download() {
  if output=$(transfer 2>&1); then verify
  elif [ -s "$package" ] && output_has 'curl: .33|error:? 416'; then rm "$package" && download
  else transfer_failed
  fi
}`;

/** The content decides the format, because a URL need not have a file name. */
const detectFormat = `case $(od -An -N4 -tx1 "$package" | tr -d ' ') in
  213c6172) format=deb installer=apt-get ;;
  edabeedb) format=rpm installer=dnf ;;
  *) format=tar.gz installer=tar ;;
esac
has $installer || fail "the agent package is a .$format, and this machine has no $installer; nothing was installed"
mv "$package" "$package.$format"`;
