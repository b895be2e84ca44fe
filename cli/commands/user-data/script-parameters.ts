// Builds the generated part of a node's script: the variables and functions that the files in shell/ use.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { PackageName } from '../../../shared/agent/package-name.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { sitePaths } from '../../site/file-table.ts';
import { systemDirectory } from '../../site/layout.ts';
import { agentSettingsPath, proxyUrlOf } from './agent-settings.ts';
import { type CarriedPackage, packageMarker } from './carried-package.ts';
import { stallSeconds } from './download.ts';
import { type Installation, isForServer } from './installation.ts';

/** How long the agent may take to start, after its wait for cloud-init. */
const agentStartSeconds = 15 * 60;

/** The output of `uname -m`. */
const machines: Readonly<Record<PackageName['architecture'], string>> = { amd64: 'x86_64', arm64: 'aarch64' };

/** Returns the shell code. It has all the secrets of the script. */
export function parameters(installation: Installation): string {
  const { packages, agentPackages, carried, retrySeconds, files, sshKeys } = installation;
  return [
    assign({
      settings: agentSettingsPath,
      packages: packages.join(' '),
      has_agent: carried !== undefined || agentPackages.length > 0,
      retry_seconds: retrySeconds,
      retry_period: formatDuration(retrySeconds * 1000),
      key_seconds: Math.ceil(installation.cloudInitTimeoutMs / 1000) + agentStartSeconds,
    }),
    isForServer(installation) ? serverParameters(installation) : '',
    carried === undefined ? '' : carriedParameters(carried),
    agentPackages.length === 0 ? '' : downloadParameters(installation),
    define(
      'authorize_keys',
      sshKeys.map((key) => ['authorize', key]),
    ),
    define(
      'write_files',
      files.map(({ path, content }) => ['write_file', path, content]),
    ),
  ].join('');
}

function serverParameters({ files, discovery, waitSeconds }: Installation): string {
  const settings = files.find(({ path }) => path === agentSettingsPath)?.content ?? '';
  return assign({
    settings_sha256: createHash('sha256').update(settings).digest('hex'),
    discovery,
    site_settings: join(systemDirectory, sitePaths.provisioner),
    site_token: join(systemDirectory, sitePaths.token),
    wait_seconds: waitSeconds ?? '',
  });
}

function carriedParameters({ name, sha256 }: CarriedPackage): string {
  const { format, architecture, version } = name;
  return assign({ format, architecture, version, expected: sha256, marker: packageMarker });
}

function downloadParameters(installation: Installation): string {
  const offers = installation.agentPackages.map(({ name, sha256, url, otherUrl }) => [
    'offer',
    name === undefined ? '' : machines[name.architecture],
    name?.format ?? '',
    sha256,
    url.href,
    otherUrl?.href ?? '',
  ]);
  return `${assign({ stall: stallSeconds })}proxy=${proxyWord(installation)}\n${define('offer_packages', offers)}`;
}

/** A script that does not write the settings is itself a command line, so it reads the URL from their file. */
function proxyWord({ proxy, files }: Installation): string {
  if (proxy === undefined) return "''";
  if (files.some(({ path }) => path === agentSettingsPath)) return quoteWord(proxyUrlOf(proxy));
  return `$(grep '^proxy: ' "$settings" | cut -d' ' -f2)`;
}

function assign(values: Readonly<Record<string, string | number | boolean>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}=${quoteWord(String(value))}\n`)
    .join('');
}

/** Returns a shell function that runs the commands, each of which is a list of words. */
function define(name: string, commands: readonly (readonly string[])[]): string {
  if (commands.length === 0) return `${name}() { :; }\n`;
  const lines = commands.map((words) => `  ${words.map(quoteWord).join(' ')}\n`);
  return `${name}() {\n${lines.join('')}}\n`;
}
