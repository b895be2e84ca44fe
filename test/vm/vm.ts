// An emulated Debian machine with the agent, whose power a test can cut. It reaches only the forwarded loopback ports.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { until } from '../../cli/demo/launch/until.ts';
import type { KeySite, Settings } from '../support/e2e/node-keys/site.ts';
import { baseImage, run } from './image.ts';

/** The address at which the guest finds the forwarded ports. */
const hostAddress = '10.0.2.100';

export interface VmOptions {
  /** The agent's tar archive, which is unpacked in /usr/local. */
  readonly archive: string;
  /** The guest's agent.yaml. By default, the agent calls home to the site and keeps its stream. */
  readonly agent: Settings & { readonly identity: string };
  /** More ports on loopback, by their port at {@link hostAddress}. Discovery has 7410. */
  readonly ports?: Readonly<Record<number, number>>;
  /** More files, by their path in the guest. Each service in /etc/systemd/system is enabled. */
  readonly files?: Readonly<Record<string, string>>;
}

const discoveryPort = 7410;
/** Only catches hangs: emulation on a busy machine is very slow. */
const timeoutMs = 600_000;
const kernelArguments = [
  'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet net.ifnames=0 no_timer_check',
  'systemd.default_timeout_start_sec=600 systemd.show_status=false systemd.journald.forward_to_console=1',
].join(' ');

export class Vm {
  readonly #directory: string;
  readonly #arguments: readonly string[];
  #qemu: ChildProcess | undefined;
  #boots = 0;

  private constructor(directory: string, kernel: string, ports: Readonly<Record<number, number>>) {
    this.#directory = directory;
    const forwards = Object.entries(ports).map(
      ([guest, host]) => `guestfwd=tcp:${hostAddress}:${guest}-cmd:socat - TCP:127.0.0.1:${host}`,
    );
    this.#arguments = [
      ...'-M q35 -accel tcg -m 512 -nodefaults -display none -device virtio-rng-pci'.split(' '),
      ...'-drive file=disk.img,format=raw,if=none,id=d -device nvme,drive=d,serial=1'.split(' '),
      ...['-kernel', kernel, '-append', kernelArguments],
      ...['-netdev', ['user,id=n,restrict=on,ipv6=off', ...forwards].join(',')],
      ...['-device', 'virtio-net-pci,netdev=n,romfile='],
    ];
  }

  /** Creates the disk in the site's directory, where the consoles are too. The power is cut after the test. */
  static async create(site: KeySite, { archive, agent, ports, files }: VmOptions): Promise<Vm> {
    const [image, directory] = [await baseImage(), site.path(agent.identity)];
    const root = join(directory, 'root');
    mkdirSync(directory);
    await run('cp', '--archive', join(image, 'root'), root);
    await run('tar', '-xzf', archive, '-C', join(root, 'usr/local'), '--no-overwrite-dir');
    const defaults = {
      discovery: `${hostAddress}:${discoveryPort}`,
      call_home: true,
      call_home_keep_open: true,
    };
    const contents = {
      '/etc/hostname': agent.identity,
      '/etc/slipway/agent.yaml': stringify({ ...defaults, ...agent }),
      '/etc/slipway/provisioning.jwt': readFileSync(site.path('provisioning.jwt'), 'utf8'),
      ...files,
    };
    for (const [path, content] of Object.entries(contents)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), content, { mode: path.startsWith('/etc/slipway/') ? 0o600 : 0o644 });
    }
    const units = Object.keys(contents).flatMap(
      (path) => /^\/etc\/systemd\/system\/([^/]+\.service)$/.exec(path)?.[1] ?? [],
    );
    await run('chroot', root, 'systemctl', 'enable', 'slipway-agent.service', ...units);
    await run('mkfs.ext4', '-q', '-d', root, join(directory, 'disk.img'), '2G');
    rmSync(root, { recursive: true });

    const vm = new Vm(directory, join(image, 'vmlinuz'), { [discoveryPort]: site.ports.nodes, ...ports });
    onTestFinished(() => vm.cutPower());
    return vm;
  }

  /** Switches the machine on, without waiting for it. */
  boot(): void {
    this.#boots++;
    this.#qemu = spawn('qemu-system-x86_64', [...this.#arguments, '-serial', `file:${this.#consoleFile}`], {
      cwd: this.#directory,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  }

  /** Loses everything that the guest has not written to its disk. */
  async cutPower(): Promise<void> {
    if (this.#qemu?.kill('SIGKILL')) await once(this.#qemu, 'exit');
  }

  /** The complete lines that the latest boot has printed, which include the journal and so the agent's log. */
  get console(): string {
    const text = existsSync(this.#consoleFile) ? readFileSync(this.#consoleFile, 'utf8') : '';
    return text.slice(0, text.lastIndexOf('\n') + 1).replaceAll('\r', '');
  }

  /** Waits until the console of the latest boot has a match. */
  printed(pattern: RegExp): Promise<RegExpExecArray> {
    return this.until(`${pattern} on the console`, () => pattern.exec(this.console) ?? undefined);
  }

  /** Polls until `poll` returns something other than undefined or false. An error includes the end of the console. */
  async until<T>(
    what: string,
    poll: () => Promise<T | undefined | false> | T | undefined | false,
  ): Promise<T> {
    const pollWhileOn = () => {
      if (this.#qemu?.exitCode === null && this.#qemu.signalCode === null) return poll();
      throw new Error('the machine is off');
    };
    try {
      return await until(pollWhileOn, { what, timeoutMs, everyMs: 200 });
    } catch (cause) {
      throw new Error(`waiting for ${what} failed. The console ends with:\n${this.console.slice(-4_000)}`, {
        cause,
      });
    }
  }

  get #consoleFile(): string {
    return join(this.#directory, `console-${this.#boots}.log`);
  }
}
