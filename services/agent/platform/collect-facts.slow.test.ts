import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { modulePath } from '../../../shared/process/module-path.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { readOsRelease } from './os-release.ts';

const collector = [process.execPath, modulePath(import.meta.url, './collect-facts')];
const hasNamespaces = spawnSync('sh', ['-c', 'unshare -mn ip link add eno1 type veth']).status === 0;

/** Runs the collector with one program replaced by a script, and returns the lines that it prints. */
function collect(program: string, script: string, prefix: readonly string[] = []) {
  const bin = temporaryDirectory();
  writeFileSync(join(bin, program), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const output = execFileSync('env', [...prefix, 'env', `PATH=${bin}:${process.env.PATH}`, ...collector], {
    encoding: 'utf8',
  });
  return output
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

test('a name lookup that hangs costs only the fqdn', { timeout: 30_000 }, () => {
  const names = collect('hostname', 'exec sleep 60').flatMap((line) => Object.keys(line));
  expect(names).toEqual(expect.arrayContaining(['os', 'network', 'disks', 'cpu']));
  expect(names).not.toContain('fqdn');
});

test('reports an fqdn that looks like a placeholder', () => {
  expect(collect('hostname', 'echo computer')).toContainEqual({ fqdn: 'computer' });
});

test('reports the disks that lsblk lists, without the padding of a model', () => {
  const devices = [
    'NAME="sda" TYPE="disk" SIZE="4000787030016" ROTA="1" SERIAL="Z1" MODEL="Virtual\\x20Disk    "',
    'NAME="sda1" TYPE="part" SIZE="1048576" ROTA="1" SERIAL="" MODEL=""',
    'NAME="vda" TYPE="disk" SIZE="1024" ROTA="0"',
  ];
  expect(collect('lsblk', `cat <<'END'\n${devices.join('\n')}\nEND`)).toContainEqual({
    disks: [
      { name: 'sda', size_bytes: 4_000_787_030_016, type: 'HDD', model: 'Virtual Disk', serial_number: 'Z1' },
      { name: 'vda', size_bytes: 1024, type: 'SSD' },
    ],
  });
});

test("reports the firmware's identifiers, without its placeholders", () => {
  const fields = [
    'Manufacturer: Dell Inc.',
    'Serial Number: 7XK2Q93',
    'UUID: 4C4C4544-0058-4B10-8032-B7C04F513933',
  ];
  const dmiOf = (lines: string[]) =>
    collect('dmidecode', `printf '\\t%s\\n' '${lines.join("' '")}'`).find((line) => line.dmi).dmi;
  expect(dmiOf(fields)).toMatchObject({
    vendor: 'Dell Inc.',
    serial_number: '7XK2Q93',
    uuid: '4c4c4544-0058-4b10-8032-b7c04f513933',
  });
  expect(dmiOf(['Serial Number: Not Specified'])).not.toHaveProperty('serial_number');
});

test.runIf(hasNamespaces).each([
  ['with', 'unused', ['192.0.2.7/24']],
  ['without', 'ip', []],
])(
  'lists each interface once with its addresses, %s iproute2',
  { timeout: 30_000 },
  (_name, broken, whileDown) => {
    const setUp = `mount -t sysfs sysfs /sys
    ip link add eno1 type veth peer name peer1
    ip link add eno2 address 02:00:00:00:00:02 type veth peer name peer2
    ip link set eno1 up; ip link set peer1 up
    ip address add 198.51.100.10/24 dev eno1
    ip address add 198.51.100.11/24 dev eno1
    ip address add 198.51.100.50/24 dev eno1 label eno1:1
    ip address add 192.0.2.7/24 dev eno2
    ip route add default via 198.51.100.1
    exec "$@"`;
    const lines = collect(broken, 'exit 127', ['unshare', '-mn', 'sh', '-ec', setUp, 'sh']);
    const interfaces: { name: string }[] = lines.find((line) => line.network).network.interfaces;
    expect(interfaces.filter(({ name }) => name.startsWith('eno'))).toMatchObject([
      {
        name: 'eno1',
        ipv4: '198.51.100.10',
        addresses: expect.arrayContaining(['198.51.100.10/24', '198.51.100.11/24', '198.51.100.50/24']),
        default: true,
      },
      {
        name: 'eno2',
        mac: '02:00:00:00:00:02',
        state: 'down',
        addresses: whileDown,
        mtu: 1500,
        default: false,
      },
    ]);
  },
);

test.each([
  [
    'NAME="Debian GNU/Linux"\nPRETTY_NAME="Debian GNU/Linux 12 (bookworm)"',
    'Debian GNU/Linux',
    '12',
    'bookworm',
  ],
  [
    'NAME="Ubuntu"\nPRETTY_NAME="Ubuntu 24.04.1 LTS"\nVERSION_CODENAME=noble',
    'Ubuntu',
    '24.04.1 LTS',
    'noble',
  ],
  ['# comment\n\nNAME=Linux\nVERSION_ID=3.20', 'Linux', '3.20', undefined],
])('reads the distribution from %j', (text, name, release, codename) => {
  const path = join(temporaryDirectory(), 'os-release');
  writeFileSync(path, text);
  expect(readOsRelease([path, '/nonexistent'])).toEqual({ name, release, codename });
});
