# shellcheck shell=sh
# Provides get_agent, which downloads and verifies the first package of offer_packages that fits this machine.

# offer MACHINE FORMAT SHA256 URL OTHER_URL. The first two are empty if the file's name does not give them.
offer() {
  offered="${offered:+$offered, }$2 for $1"
  [ -z "$url" ] || return 0
  case $1:$2 in : | "$machine:$manager" | "$machine:tar") expected=$3 url=$4 other_url=$5 ;; esac
}

# The proxy's URL is in the environment, because every user can read a command line.
transfer() (
  if [ -n "$proxy" ]; then
    export http_proxy="$proxy" https_proxy="$proxy"
    unset no_proxy NO_PROXY
  fi
  if has curl; then
    exec curl -fsSLg -C - -w 'CONNECT status %{http_connect}' --connect-timeout "$stall" --speed-limit 1 --speed-time "$stall" -o "$package" "$url"
  fi
  if wget --help 2>&1 | grep -q no-hsts; then set -- --no-hsts; fi
  exec wget "$@" -c --progress=dot:giga --tries 1 --timeout "$stall" -O "$package" "$url"
)

output_has() { printf '%s\n' "$output" | grep -Eiq "$1"; }

# A broken transfer is resumed if the server can, and restarts the retry period if it got further than any before.
transfer_failed() {
  if ! check_disk; then rm -f "$package"; return "$doubtful"; fi
  # wget prints the URL, whose query can be a secret.
  printf '%s\n' "$output" | grep -Ev '^$|^CONNECT status [02]00' | cut -d'?' -f1 | tail -n 3
  size=$(wc -c 2>/dev/null <"$package") || size=0
  if [ "$size" -gt "$furthest" ]; then furthest=$size; set_deadline; fi
  if output_has 'error:? 407|CONNECT status 40[37]|tunneling failed: (Forbidden|Proxy Auth)'; then
    cause=': the proxy refused the request'
    return "$doubtful"
  fi
  if output_has 'error:? 40[34]'; then tried=$url; url=${other_url:-$url}; other_url=$tried; fi
  # The statuses 408 and 42x pass with time, and so does a certificate that is not yet valid by the machine's clock.
  if output_has 'error:? 4(0[0-79]|1[0-9])|Authentication Failed|(curl: .60|ERROR:).*certificate' && ! output_has 'not yet'; then
    return "$doubtful"
  fi
  return 1
}

# A download without a length can end early without an error, so only the same wrong hash again looks permanent.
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
  if [ "$actual" = "${previous:-$actual}" ]; then previous=$actual; return "$doubtful"; else previous=$actual; return 1; fi
}

download() {
  if output=$(transfer 2>&1); then verify
  elif [ -s "$package" ] && output_has 'curl: .33|error:? 416'; then rm "$package" && download
  else transfer_failed
  fi
}

get_agent() {
  machine=$(uname -m) package=$directory/slipway-agent url='' offered='' previous='' furthest=0
  offer_packages
  [ -n "$url" ] || fail "no agent package fits this machine, which needs ${manager:+$manager or }tar for $machine; the user data has: $offered"
  has curl || has wget || fail 'cannot download the agent package: this machine has neither curl nor wget'
  retry "cannot download the agent package${proxy:+ through the proxy ${proxy##*[@/]}}, so nothing was installed" download
  # The content decides the format, because a URL need not have a file name.
  case $(od -An -N4 -tx1 "$package" | tr -d ' ') in 213c6172) format=deb ;; edabeedb) format=rpm ;; *) format=tar ;; esac
  [ $format = tar ] || [ $format = "$manager" ] ||
    fail "the agent package is a .$format, and this machine needs a ${manager:+.$manager or a }.tar.gz; nothing was installed"
  mv "$package" "$package.$format"
}
