// The provisioner's recommended settings, which `init --production` writes and `config check` looks for.

import { type SettingValues, valueAt } from './settings-editor.ts';

export interface RecommendedSetting {
  /** The dotted name. */
  readonly setting: string;
  readonly value: string | boolean;
  /** It is also the setting's comment in provisioner.yaml, and its row in the manual. */
  readonly reason: string;
  /** True for a guard that a site may tune or turn off, so that any explicit value is the operator's decision. */
  readonly acceptsAnyValue?: true;
  /** The setting that this one takes the place of. */
  readonly replaces?: string;
}

export const recommendedSettings: readonly RecommendedSetting[] = [
  {
    setting: 'publish',
    value: true,
    reason: 'Profiles change only through "slipway apply", which shows the effect first and can undo it.',
  },
  {
    setting: 'node_keys',
    value: 'required',
    reason:
      'Each name is bound to the key of the first machine that enrols with it. Every agent needs a key.',
  },
  {
    setting: 'empty_store',
    value: 'closed',
    reason: 'An empty store enrols no machine until "slipway identity open", so a lost store frees no name.',
    acceptsAnyValue: true,
  },
  {
    setting: 'backup_within',
    value: '2d',
    reason:
      'A binding, revision or secret that has no backup after this time is a problem. 0s turns this off.',
    acceptsAnyValue: true,
  },
  {
    setting: 'require_newer_commit',
    value: true,
    reason: '"slipway apply --yes" refuses a checkout that lacks the commit of the current revision.',
    acceptsAnyValue: true,
  },
  {
    setting: 'features.jwt',
    value: true,
    reason:
      'Nodes must present a token. Only Choria servers also need the server tokens of features.ed25519.',
    replaces: 'features.ed25519',
  },
];

/** Returns the recommendations that a provisioner's unvalidated settings do not follow. */
export function lackingSettings(settings: SettingValues): RecommendedSetting[] {
  return recommendedSettings.filter(({ setting, value, acceptsAnyValue }) => {
    const actual = valueAt(settings, setting);
    return acceptsAnyValue ? actual === undefined : actual !== value;
  });
}
