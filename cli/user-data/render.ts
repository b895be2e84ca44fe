// Renders user data as a cloud-config document or a shell script. Both run the same commands on the node.

import { dirname } from 'node:path';
import { Document, Scalar, visit } from 'yaml';
import { quoteWord } from '../launch/quote.js';

export interface UserData {
  /** Only root may read them: besides the token, the settings can hold a proxy's password. */
  readonly files: readonly { readonly path: string; readonly content: string }[];
  /** Names for the distribution's package manager. */
  readonly packages: readonly string[];
  readonly agentPackage: { readonly url: URL; readonly sha256: string } | undefined;
}

const notice = '# Keep this user data private: it contains a provisioning token.';

export const renderers = { 'cloud-config': cloudConfig, shell: shellScript };

/** The token is in no command line, where other users and cloud-init's log could see it. */
function cloudConfig(data: UserData): string {
  const document = new Document(
    {
      write_files: data.files.map(({ path, content }) => ({ path, permissions: '0600', content })),
      runcmd: [['sh', '-c', script(data, [])]],
    },
    { version: '1.1' },
  );
  // cloud-init reads YAML 1.1, which rejects some characters and takes others for line breaks. Escapes are safe.
  const unsafe = /[^\n -~]/gu;
  visit(document, {
    Scalar: (_key, node) => {
      if (String(node.value).search(unsafe) >= 0) node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  const text = document
    .toString({ lineWidth: 0, doubleQuotedAsJSON: true, directives: false })
    .replace(unsafe, (character) => `\\U${character.codePointAt(0)?.toString(16).padStart(8, '0')}`);
  return `#cloud-config\n${notice}\n${text}`;
}

/** printf is built into the shell, so the token is in no command line. */
function shellScript(data: UserData): string {
  const writes = data.files.flatMap(({ path, content }) => [
    `mkdir -p ${quoteWord(dirname(path))}`,
    // An existing file would keep its mode.
    `rm -f ${quoteWord(path)}`,
    `(umask 077; printf %s ${quoteWord(content)} >${quoteWord(path)})`,
  ]);
  return `#!/bin/sh\n${notice}\n${script(data, writes)}`;
}

/** The agent's package is verified before anything changes, and the agent starts after everything else is in place. */
function script({ packages, agentPackage }: UserData, writes: readonly string[]): string {
  const lines = [
    'set -eu +x',
    'fail() { echo "slipway: $1" >&2; exit 1; }',
    ...(agentPackage !== undefined || packages.length > 0 ? [installFunction] : []),
    ...(agentPackage === undefined ? [] : [download(agentPackage)]),
    ...(packages.length > 0 ? [`install_packages ${packages.map(quoteWord).join(' ')}`] : []),
    ...writes,
    ...(agentPackage === undefined ? [] : [installAgent]),
    'systemctl enable slipway-agent.service || fail "cannot enable the agent; put it into the image, or pass --package-url"',
    // The agent waits for cloud-init, so this script must not wait for the agent.
    'systemctl restart --no-block slipway-agent.service',
  ];
  return `${lines.join('\n')}\n`;
}

const installFunction = `apt_get() {
  DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold "$@"
}
install_packages() {
  if command -v apt-get >/dev/null; then
    # A new machine's package lists are often missing or out of date.
    apt_get install "$@" || { apt_get update; apt_get install "$@"; }
  else
    dnf install -y "$@"
  fi </dev/null || fail "cannot install $*"
}`;

function download({ url, sha256 }: NonNullable<UserData['agentPackage']>): string {
  return `url=${quoteWord(url.href)}
expected=${sha256}
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
package=$directory/slipway-agent.deb
if command -v curl >/dev/null; then
  curl -fsSLg --retry 5 --retry-connrefused --connect-timeout 20 --max-time 300 -o "$package" "$url"
else
  wget -nv --tries 6 --retry-connrefused --timeout 20 -O "$package" "$url"
fi || fail "cannot download the agent package; nothing was installed"
actual=$(sha256sum <"$package" | cut -c1-64)
[ "$actual" = "$expected" ] || fail "the agent package has the SHA-256 $actual instead of $expected; nothing was installed"`;
}

const installAgent = `if head -c 7 "$package" | grep -q '^!<arch>'; then
  install_packages "$package"
else
  tar -xzf "$package" -C /usr/local --no-overwrite-dir || fail "cannot unpack the agent package"
fi`;
