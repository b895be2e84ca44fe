// The `slipway token` commands, which create, view, verify, list and revoke tokens.

import type { Command } from 'commander';
import type { Terminal } from '../../terminal.ts';
import { addListCommand } from './list.ts';
import { addProvisioningCommand } from './provisioning.ts';
import { addRevokeCommand } from './revoke.ts';
import { addVerifyCommand } from './verify.ts';
import { addViewCommand } from './view.ts';

export function defineToken(token: Command, terminal: Terminal): void {
  addProvisioningCommand(token, terminal);
  addViewCommand(token, terminal);
  addVerifyCommand(token, terminal);
  addListCommand(token, terminal);
  addRevokeCommand(token, terminal);
}
