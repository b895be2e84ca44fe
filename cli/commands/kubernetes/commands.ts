// The `slipway kubernetes` commands, which bring a site's files and store to the Helm chart's pods.

import type { Command } from 'commander';
import type { Terminal } from '../../terminal.js';
import { defineLoadStore } from './load-store.js';
import { defineSecrets } from './secrets.js';

export function defineKubernetes(kubernetes: Command, terminal: Terminal): void {
  defineSecrets(kubernetes, terminal);
  defineLoadStore(kubernetes, terminal);
}
