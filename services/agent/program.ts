// Parses the agent's command line, and runs the agent or one of its local commands.

import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { durationMs } from '../../shared/config/durations.ts';
import { type ConfigSource, chooseFile } from '../../shared/config/load.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { errorCode, messageOf } from '../../shared/errors.ts';
import { runService } from '../../shared/process/run-service.ts';
import { StartError } from '../../shared/process/start-error.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { createApp } from './app.ts';
import { type AgentConfig, loadAgentConfig } from './config.ts';
import { resetCommand, statusCommand } from './control/commands.ts';
import { forgetCommand } from './control/forget.ts';
import { recoverCommand } from './control/recover.ts';
import { waitCommand } from './control/wait.ts';
import { guardExit } from './managed/start-guard.ts';
import { trialVariable } from './managed/trial.ts';
import { Versions } from './managed/versions.ts';
import { checkAgent } from './offline/check.ts';

const defaultWait = '2m';

/** The manual shows this text too. The join script searches it for the line that starts with "  wait ". */
export const usage = `Usage: slipway agent [COMMAND] [--config FILE]

Runs the agent that provisions this machine.

Commands:
  status [--json]  Show the state of this node
  wait             Wait until this node is configured or needs approval, and fail if it cannot be provisioned
  reset            Return this node to provisioning mode after any running activation.
                   Installed files stay in place
  reset --forget   Stop the agent, and remove the node key, the state and the delivered credentials.
                   Run it before you capture an image
  recover          Complete or undo the files of an interrupted installation, without running hooks.
                   The package runs it at boot
  check            Check the configuration, the token and the CA

Options:
  --config FILE       YAML configuration; default: SLIPWAY_CONFIG, then /etc/slipway/agent.yaml
  --timeout DURATION  The time limit of wait, excluding an activation; default: ${defaultWait}
  --version           Print the version
  -h, --help          Print this help

Run the commands as the agent's user. status and reset also work while the agent is stopped.
An environment variable overrides a setting: SLIPWAY_HOOKS_CHECK sets hooks.check.

Exit codes: 0 done or stopped on request, 1 failed, 2 invalid configuration or command line, or a copied disk,
75 upgraded with exit_after_upgrade set. The systemd unit restarts the agent after 1 and 75.
`;

class UsageError extends Error {
  override readonly name = 'UsageError';
}

export async function runAgent(process: NodeJS.Process): Promise<void> {
  try {
    const { command, config: file, help, version, ...flags } = parseCommandLine(process.argv.slice(2));
    if (help) process.stdout.write(usage);
    else if (command === undefined || version) await serve(process, file, version);
    else process.stdout.write(await runCommand(command, { file, env: process.env }, flags, process));
  } catch (error) {
    const isInvalid = error instanceof UsageError || error instanceof ConfigError;
    if (!isInvalid && !(error instanceof StartError) && errorCode(error) === undefined) throw error;
    process.stderr.write(`agent: ${messageOf(error).split('\n').map(printable).join('\n')}\n`);
    process.exit(isInvalid ? 2 : 1);
  }
}

function serve(process: NodeJS.Process, file: string | undefined, printsVersion: boolean): Promise<void> {
  const { env } = process;
  const isTrial = Boolean(env[trialVariable]);
  // It is not a setting.
  delete env[trialVariable];
  const versions = printsVersion ? undefined : Versions.ofThisProcess();
  const onLocalFault = versions === undefined ? undefined : guardExit(versions, process);
  const settingsPath = resolve(chooseFile({ file, env }, 'agent').path);
  return runService<AgentConfig>(
    {
      name: 'agent',
      load: loadAgentConfig,
      logging: ({ loglevel, logfile }) => ({ service: 'agent', site: 'default', level: loglevel, logfile }),
      start: (config, log) =>
        createApp(config, log, { env, args: process.argv.slice(2), settingsPath, isTrial }).catch(
          (error: unknown) => {
            onLocalFault?.(error);
            throw error;
          },
        ),
    },
    process,
  );
}

const commands = ['status', 'wait', 'reset', 'recover', 'check'] as const;

async function runCommand(
  command: (typeof commands)[number],
  source: ConfigSource,
  {
    json,
    forget,
    timeoutMs,
  }: { readonly json: boolean; readonly forget: boolean; readonly timeoutMs: number },
  process: NodeJS.Process,
): Promise<string> {
  const notify = (line: string) => void process.stderr.write(`${printable(line)}\n`);
  switch (command) {
    case 'status':
      return await statusCommand(loadAgentConfig(source).config, json, process.env);
    case 'wait':
      return await waitCommand(loadAgentConfig(source).config, timeoutMs, notify);
    case 'reset':
      return await (forget ? forgetCommand : resetCommand)(loadAgentConfig(source).config, notify);
    case 'recover':
      return await recoverCommand(loadAgentConfig(source).config, notify);
    case 'check':
      await checkAgent(source, (warning) => notify(`warning: ${warning}`));
      return 'ok: the agent can start with this configuration\n';
  }
}

function parseCommandLine(args: string[]) {
  const options = {
    config: { type: 'string' },
    json: { type: 'boolean', default: false },
    forget: { type: 'boolean', default: false },
    timeout: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
    version: { type: 'boolean', default: false },
  } as const;
  try {
    const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
    const command = commands.find((each) => each === positionals[0]);
    const unexpected = positionals[command === undefined ? 0 : 1];
    if (unexpected !== undefined) throw new Error(`unexpected argument ${JSON.stringify(unexpected)}`);
    if (values.json && command !== 'status') throw new Error('--json applies only to status');
    if (values.forget && command !== 'reset') throw new Error('--forget applies only to reset');
    if (values.timeout !== undefined && command !== 'wait') throw new Error('--timeout applies only to wait');
    return { command, ...values, timeoutMs: durationMs(values.timeout ?? defaultWait) };
  } catch (cause) {
    throw new UsageError(`${messageOf(cause)} (see --help)`, { cause });
  }
}
