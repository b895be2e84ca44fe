// The `slipway kubernetes` commands, which bring a site's files and store to the Helm chart's pods.

import type { Command } from 'commander';
import type { Terminal } from '../../terminal.ts';
import { defineLoadStore } from './load-store.ts';
import { defineSecrets } from './secrets.ts';

export function defineKubernetes(kubernetes: Command, terminal: Terminal): void {
  defineSecrets(kubernetes, terminal);
  defineLoadStore(kubernetes, terminal);
}
