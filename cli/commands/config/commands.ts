// The `slipway config check` command.

import { Argument, type Command } from 'commander';
import { printable } from '../../../shared/telemetry/printable.ts';
import { exitCodes, SilentExitError } from '../../command-error.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { colourise } from '../../presentation/text/style.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { type CheckedService, type CheckResult, checkConfiguration, checkedServices } from './check.ts';

const notificationAdvice = [
  "Nobody is notified of the site's problems (see docs/guides/operate.md#problems in the Slipway package).",
  'Add a webhook that asks for problem-started and problem-ended, or load the Prometheus alerts and set external_alerts: true.',
];

export function defineConfig(config: Command, terminal: Terminal): void {
  config
    .command('check')
    .description("Validate a service's configuration and the files that it names")
    .addArgument(new Argument('<SERVICE>', 'discovery, provisioner or agent').choices([...checkedServices]))
    .argument(
      '[FILE]',
      'configuration file (default: SLIPWAY_CONFIG, that of the site in this directory, or /etc/slipway/SERVICE.yaml)',
    )
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nEnvironment variables apply as they do for the service. The service is not started.\n' +
        'It warns if git would commit a secret that the settings contain or name.\n' +
        "For a site's provisioner, it also recommends a webhook or alerts if it has neither. That does not change the exit code.\n" +
        'Exit codes: 0 valid, 2 invalid.',
    )
    .action((service: CheckedService, file: string | undefined, options: { readonly json?: true }) =>
      check(service, file, options.json === true, terminal),
    );
}

async function check(
  service: CheckedService,
  file: string | undefined,
  json: boolean,
  terminal: Terminal,
): Promise<void> {
  const checked = await checkConfiguration(service, file, terminal.env);
  // Loaded late, because it imports the schemas of all services.
  const { findGitWarnings } = await import('./git-warning.ts');
  for (const warning of await findGitWarnings(service, checked, terminal.env))
    terminal.err(`warning: ${printable(warning)}\n`);
  if (json) {
    const { problems, warnings } = checked;
    const notification = checked.lacksNotification ? { notification: notificationAdvice.join(' ') } : {};
    terminal.out(jsonDocument({ ok: problems.length === 0, problems, warnings, ...notification }));
  } else {
    const { results, errors } = formatCheckResult(service, checked, viewOf(terminal));
    terminal.out(results.map((line) => `${line}\n`).join(''));
    terminal.err(errors.map((line) => `${line}\n`).join(''));
  }
  if (checked.problems.length > 0) throw new SilentExitError(exitCodes.usage);
}

export interface CheckOutput {
  readonly results: readonly string[];
  readonly errors: readonly string[];
}

/** Returns the lines for standard output (`results`) and standard error (`errors`). */
function formatCheckResult(
  service: string,
  { problems, warnings, message, found, lacksNotification }: CheckResult,
  view: View,
): CheckOutput {
  const warned = warnings.map((text) =>
    colourise({ text: `warning: ${printable(text)}`, style: 'busy' }, view),
  );
  if (problems.length > 0) {
    return { results: [], errors: [...warned, ...message.split('\n').map(printable)] };
  }
  const origin = found === undefined ? '' : ` (${printable(found)})`;
  return {
    results: [
      colourise({ text: `ok: the ${service} configuration is valid${origin}`, style: 'good' }, view),
      ...(lacksNotification ? notificationAdvice : []),
    ],
    errors: warned,
  };
}
