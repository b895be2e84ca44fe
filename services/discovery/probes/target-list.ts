// Parses a targets file: a list with one address per line, or a CSV table with a header row.

import { parse as parseCsv } from 'csv-parse/sync';
import { messageOf } from '../../../shared/errors.ts';
import { AddressError, isIpv6 } from '../../../shared/net/addresses.ts';
import { defaultPorts, tryNormaliseAddress, withoutPrefixLength } from '../../../shared/net/typed-address.ts';
import { clip } from '../../../shared/text.ts';

/** The file as a whole is unusable. */
export class TargetListError extends Error {
  override readonly name = 'TargetListError';
  readonly reason = 'TARGETS_INVALID';
}

export interface TargetList {
  /** Each is host:port. */
  readonly targets: readonly string[];
  /** The first few problems with single lines, each starting with "line N: ". */
  readonly warnings: readonly string[];
}

/** The addresses on one line, or the reason why it has none. */
interface Row {
  readonly line: number;
  readonly result: readonly string[] | AddressError;
}

const maxWarnings = 20;
/** A wrong file, such as a log, is rejected early. */
const maxLeadingInvalidRows = 1000;
// Bounds the memory for a broken export: further separators do not split a row. No spreadsheet is this wide.
/** The columns of a targets file. @limit discovery Further columns are ignored. */
const maxColumns = 20_000;
const sshPort = ':22';

/** @throws TargetListError if the text is an Ansible inventory, or has entries of which none is usable */
export function parseTargetList(text: string): TargetList {
  const lines = text.split('\n');
  rejectInventory(lines.map(withoutComment));
  const header = findHeader(lines);
  const targets: string[] = [];
  const warnings: string[] = [];
  let problems = 0;
  const warn = (line: number, message: string) => {
    if (++problems <= maxWarnings) warnings.push(`line ${line}: ${message}`);
  };
  for (const { line, result } of header === undefined ? listRows(lines) : tableRows(lines, header)) {
    if (result instanceof AddressError) warn(line, result.message);
    else for (const target of result) targets.push(target);
    if (!(result instanceof AddressError) && result.some((target) => target.endsWith(sshPort)))
      warn(line, `port 22 is SSH; the agent's default port is ${defaultPorts.agent}`);
    if (targets.length === 0 && problems >= maxLeadingInvalidRows) break;
  }
  if (targets.length === 0 && problems > 0)
    throw new TargetListError(`no line is a usable target; ${warnings[0]}`);
  if (problems > maxWarnings) warnings.push(`and ${problems - maxWarnings} more lines`);
  return { targets, warnings };
}

function withoutComment(line: string): string {
  return line.replace(/#.*/s, '').trim();
}

const inventorySign = /^\[[\w.-]+(?::children|:vars)?\]$|\bansible_\w+ ?[=:]|^(?:hosts|children):$/;

/** Section headings are harmless in a file whose other lines all name the agent's port. */
function rejectInventory(lines: readonly string[]): void {
  const index = lines.findIndex((line) => inventorySign.test(line));
  if (index === -1) return;
  const entries = lines.filter((line) => line !== '' && !inventorySign.test(line));
  if (entries.length > 0 && entries.every((line) => line.endsWith(`:${defaultPorts.agent}`))) return;
  throw new TargetListError(
    `line ${index + 1}: this looks like an Ansible inventory, whose ports are for SSH; list one agent per line, ` +
      'as host or host:port (ansible all --list-hosts prints the hosts)',
  );
}

function* listRows(lines: readonly string[]): Generator<Row> {
  for (const [index, line] of lines.entries()) {
    // The heading that `ansible all --list-hosts` prints.
    if (/^hosts \(\d+\):$/.test(line.trim())) continue;
    // Spreadsheets add quotes and empty cells.
    const values = withoutComment(line)
      .split(/[\s,;"']+/)
      .filter((value) => value !== '');
    if (values.length > 0) yield { line: index + 1, result: addressesOf(values) };
  }
}

function addressesOf(values: readonly string[]): Row['result'] {
  const [first = '', second = ''] = values;
  if (values.length === 1) return addressOf(first, '');
  if (values.length === 2 && /^\d+$/.test(second)) return addressOf(first, second);
  // Without ports, a second value could be an alias or a description instead of another host.
  const addresses: string[] = [];
  for (const value of values) {
    const address = tryNormaliseAddress(value);
    if (typeof address !== 'string') break;
    addresses.push(address);
  }
  if (addresses.length === values.length) return addresses;
  const shown = JSON.stringify(clip(values.join(' '), 100));
  return new AddressError(
    `${shown} has several values: write one host or host:port per line, or add a CSV header such as "host,port"`,
  );
}

/** @param port empty if the host may include one */
function addressOf(given: string, port: string): Row['result'] {
  const host = withoutPrefixLength(given);
  const text = port === '' ? host : `${isIpv6(host) ? `[${host}]` : host}:${port}`;
  const address = tryNormaliseAddress(text, defaultPorts.agent);
  return typeof address === 'string' ? [address] : address;
}

interface Header {
  readonly index: number;
  readonly delimiter: string;
  /** Column numbers in order of preference. A row uses the first one that it fills. */
  readonly hosts: readonly number[];
  /** -1 if there is no such column. */
  readonly port: number;
}

/** In order of preference, in lower case and without separators. */
const hostColumns = [
  ...['target', 'targets', 'endpoint', 'hostport', 'address', 'addr', 'ip', 'ipaddress', 'ipv4', 'ipv6'],
  ...addressColumns('primary', ''),
  ...['fqdn', 'host', 'hosts', 'hostname', 'dnsname', 'identity', 'node', 'nodes', 'server', 'name'],
  // These may belong to another interface than the agent's, such as a management controller.
  ...addressColumns('management', 'mgmt', 'private', 'internal'),
];
/** Placeholders for an empty cell. */
const placeholder = /^(?:[-\u2013\u2014]*|none|null|n\/a)$/i;
const portColumns = ['agentport', 'port'];

/** An export may have a title above its header. */
const maxLinesBeforeHeader = 10;

function addressColumns(...kinds: readonly string[]): string[] {
  const families = ['ip', 'ipv4', 'ip4', 'ipv6', 'ip6'];
  return kinds.flatMap((kind) => families.flatMap((family) => [kind + family, `${kind}${family}address`]));
}

function columnName(heading: string): string {
  return heading.toLowerCase().replaceAll(/[\s"'_:-]/g, '');
}

function findHeader(lines: readonly string[]): Header | undefined {
  const headers: Header[] = [];
  for (const [index, raw] of lines.slice(0, maxLinesBeforeHeader + 1).entries()) {
    const line = raw.trimStart().startsWith('#') ? '' : raw;
    // A line with an address is data, so no header can follow it.
    if (/[\w\]]:\d+\W*$|\d\.\d+\.\d+\.\d/.test(line.slice(0, 1000))) break;
    const delimiter = /[,;\t|]/.exec(line)?.[0] ?? ',';
    const names = line.split(delimiter, maxColumns).map(columnName);
    const columnsOf = (known: readonly string[]) =>
      known.map((name) => names.indexOf(name)).filter((column) => column !== -1);
    const hosts = columnsOf(hostColumns);
    const header = { index, delimiter, hosts, port: columnsOf(portColumns)[0] ?? -1 };
    if (hosts.length === 0) continue;
    if (names.filter((name) => name !== '').length > 1) return header;
    // A single word is a header only at the top. Further down, it is the name of a host.
    if (lines.slice(0, index).every((above) => !/^[\w.-]+$/.test(withoutComment(above))))
      headers.push(header);
  }
  return headers[0];
}

/** The cells of a row that make up its target. */
interface TargetCells {
  readonly host: string | undefined;
  readonly port: string;
}

function* tableRows(lines: readonly string[], header: Header): Generator<Row> {
  const { index, delimiter } = header;
  const headerText = lines[index]?.replaceAll('"', '').trimEnd() ?? '';
  const rows: (TargetCells & { readonly line: number })[] = [];
  try {
    parseCsv(
      lines
        .slice(index + 1)
        .map((line) => line.trimEnd())
        .join('\n'),
      {
        delimiter,
        comment: '#',
        comment_no_infix: true,
        ignore_last_delimiters: maxColumns + 1,
        relax_column_count: true,
        relax_quotes: true,
        skip_empty_lines: true,
        on_record: (cells, { lines: line }) => {
          const target = targetCells(cells, header, headerText);
          if (target !== undefined) rows.push({ line: index + 1 + line, ...target });
          return undefined;
        },
      },
    );
  } catch (cause) {
    throw new TargetListError(`the CSV below line ${index + 1} is invalid: ${clip(messageOf(cause), 200)}`, {
      cause,
    });
  }
  for (const { line, host, port } of rows) {
    const result = host === undefined ? new AddressError('the row has no host') : addressOf(host, port);
    yield { line, result };
  }
}

/** Returns undefined for a row that is skipped. */
function targetCells(
  cells: readonly string[],
  { delimiter, hosts, port }: Header,
  headerText: string,
): TargetCells | undefined {
  const cell = (column: number) => withoutComment(cells[column] ?? '').replace(/^["'](.*)["']$/, '$1');
  if (cells.every((_, column) => cell(column) === '')) return undefined;
  const host = hosts.map(cell).find((value) => !placeholder.test(value));
  // Concatenated exports repeat the header.
  if (hostColumns.includes(columnName(host ?? '')) && cells.join(delimiter) === headerText) return undefined;
  return { host, port: cell(port).replace(/\.0$/, '') };
}
