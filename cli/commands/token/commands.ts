// The `slipway token` commands, which create, view, verify, list and revoke tokens.

import type { Command } from 'commander';
import type { Terminal } from '../../terminal.js';
import { addListCommand } from './list.js';
import { addProvisioningCommand } from './provisioning.js';
import { addRevokeCommand } from './revoke.js';
import { addVerifyCommand } from './verify.js';
import { addViewCommand } from './view.js';

export function defineToken(token: Command, terminal: Terminal): void {
  addProvisioningCommand(token, terminal);
  addViewCommand(token, terminal);
  addVerifyCommand(token, terminal);
  addListCommand(token, terminal);
  addRevokeCommand(token, terminal);
}
