// Runs the script of `slipway user-data` in the environments that its callers have, with the real apt-get and dnf.

import { describe, expect, test } from 'vitest';
import { canRunServer, runningServer } from '../support/running-server.ts';
import { lacks } from './agent-build.ts';

const extended = { tags: 'extended' };

/** Each is the start of the command line that runs the shell. The machine also has the other format's package manager. */
const conditions = {
  'umask 077': 'umask 077;',
  German: 'LANG=C.UTF-8 LANGUAGE=de',
  'a missing locale': 'LC_ALL=xx_YY.UTF-8',
  'a PATH without sbin': 'PATH=/usr/bin:/bin',
  'a useless PATH': 'PATH=/nonexistent',
  'a missing TMPDIR': 'TMPDIR=/nonexistent',
  "another user's HOME": 'mkdir /run/ann; chown 1000 /run/ann; HOME=/run/ann',
};

const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} ann`;

describe.each(['deb', 'rpm'] as const)('with %s packages', (format) => {
  const it = test.skipIf(!canRunServer(format));

  /** The mirror fails at first, so that the package manager's messages matter. */
  async function expectSameResult(command: string): Promise<void> {
    const server = await runningServer(format);
    server.install({ name: 'webd', version: '1' });
    server.offer({ name: 'webd', version: '2' }, { name: 'tool', version: '1' });
    Object.assign(server.fault, { status: 503 });
    const onRetry = () => Object.assign(server.fault, { status: 200 });
    const flags = ['--install', 'webd', '--install', 'tool', '--ssh-authorized-key', server.file(key)];
    const { code, output } = await server.join(flags, { command, onRetry });
    expect(code, output).toBe(0);
    expect(server.installed()).toEqual({ 'slipway-agent': '1.2.3', webd: '1', tool: '1' });
    expect(server.sh('stat -c %a /etc/slipway /etc/slipway/* /root/.ssh/authorized_keys')).toBe(
      '755\n600\n600\n600',
    );
  }

  it('has the usual result under all the conditions at once', () =>
    expectSameResult(`umask 027; PATH=/nonexistent TMPDIR=. LANG=C.UTF-8 LANGUAGE=de /bin/sh`));

  it.each(Object.entries(conditions))('has the usual result with %s', extended, (_name, prefix) =>
    expectSameResult(`${prefix} /bin/sh`),
  );

  it.each(['env -i /bin/sh', 'bash', 'bash --posix'])(
    'has the usual result in "%s"',
    extended,
    expectSameResult,
  );

  it.each(['ID=unheard-of', ''])(
    'finds the package manager if os-release says "%s"',
    extended,
    async (text) => {
      const server = await runningServer(format);
      server.write('/etc/os-release', text);
      server.install({ name: format === 'deb' ? 'dpkg' : 'rpm', version: '1' });
      expect(await server.boot()).toMatchObject({ code: 0 });
      expect(server.installed()).toHaveProperty('slipway-agent');
    },
  );
});

/** Copies its input to a new terminal, and the terminal's output back, as "ssh -tt" does. */
const throughTerminal = (command: string) => `python3 -c '
import os, pty, sys, threading
child, terminal = pty.fork()
if child == 0: os.execvp("sh", ["sh", "-c", sys.argv[1]])
def feed():
    with open(terminal, "wb", closefd=False) as writer: writer.write(sys.stdin.buffer.read())
threading.Thread(target=feed, daemon=True).start()
try:
    while chunk := os.read(terminal, 65536): os.write(1, chunk)
except OSError: pass
os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))' '${command}'`;

describe.skipIf(!canRunServer('deb'))('at a terminal', () => {
  /** The pause lets the terminal echo all that it can before the shell starts. */
  const commands = [
    'sleep 0.3; sh',
    'sleep 0.3; bash --norc',
    'sh /dev/stdin',
    ...(lacks('sudo') ? [] : ['sudo sh']),
  ];

  test.each(commands)('"%s" stops before the token', extended, async (command) => {
    const server = await runningServer('deb');
    // More input than the terminal and sudo can buffer.
    const large = server.serverScript().then((text) => text + '#\n'.repeat(1_000_000));
    const scripts = [large, server.bootScript(), server.script('--format', 'shell')];
    for (const script of await Promise.all(scripts)) {
      const { code, output } = await server.run(script, { command: throughTerminal(command) });
      expect(script).toContain('eyJ');
      expect(output).not.toContain('eyJ');
      expect(output).toMatch(/^slipway: a terminal would show the token/m);
      expect(output.length).toBeLessThan(20_000);
      expect(code).toBe(1);
    }
    expect(server.installed()).toEqual({});
  });

  test.each(['sh -vx', 'bash -vx', throughTerminal('sh')])(
    'does not print the token with %#',
    async (command) => {
      const { output } = await (await runningServer('deb')).join([], { command });
      expect(output).toContain('slipway: ');
      expect(output).not.toContain('eyJ');
    },
  );

  test('a script that is a file runs', async () => {
    const server = await runningServer('deb');
    const command = throughTerminal(`sh ${server.file(await server.serverScript())}`);
    expect(await server.run('', { command })).toMatchObject({ code: 0 });
  });
});
