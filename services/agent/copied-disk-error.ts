// Defines the error with which the agent refuses to run as the node of a copied disk, and its advice.

import { ConfigError } from '../../shared/config-error.ts';
import type { CopiedDisk, MachineMark } from './platform/copied-disk.ts';

const markNames: Readonly<Record<MachineMark, string>> = {
  MACHINE_ID: 'the machine ID',
  HOST_NAME: 'the host name',
  FIRMWARE_UUID: "the firmware's UUID",
};

/** A restart cannot help, and systemd does not restart the agent after a ConfigError. */
export class CopiedDiskError extends ConfigError {
  constructor(copy: CopiedDisk) {
    super("the agent's state", [{ path: '', message: explainCopy(copy) }]);
  }
}

/** Returns the cause in one line. */
export function describeCopy({ of, changed }: CopiedDisk): string {
  const marks = changed.map((mark) => markNames[mark]);
  const list = `${marks.slice(0, -1).join(', ')} and ${marks.at(-1)}`;
  return `this disk is a copy of ${of}, because ${list} have changed. The agent does not run as that node`;
}

/**
 * Returns the lines with the next steps. The variable lasts until the next reboot, so it needs no cleanup.
 *
 * @param identity the name under which the agent would start
 */
export function adviceForCopy({ of, acceptMachine }: CopiedDisk, identity: string = of): string[] {
  const renaming = `With these settings, the agent starts as the new node ${identity}, and deletes the keys of ${of}. To keep them, first set identity: ${of}`;
  return [
    ...(identity === of ? [] : [renaming]),
    `If this is a new machine, join it under its own name, which deletes its copy of the keys of ${of}. As an admin, run a line such as:`,
    '  slipway user-data --name NAME --wait | ssh HOST sudo sh',
    `If ${of} has moved to this machine and runs nowhere else, start the agent once with the setting accept_machine:`,
    `  systemctl set-environment SLIPWAY_ACCEPT_MACHINE=${acceptMachine} && systemctl restart slipway-agent`,
  ];
}

/** Returns the cause and the next steps. */
export function explainCopy(copy: CopiedDisk): string {
  return [`${describeCopy(copy)}.`, ...adviceForCopy(copy)].join('\n');
}
