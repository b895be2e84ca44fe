// Defines advice as typed steps, and renders the steps that fit a site and a node.

import { joinSentences } from '../text.ts';

/** The known properties of the site and the node. A step that depends on an unknown property states its condition. */
export interface Circumstances {
  readonly identity?: string | undefined;
  readonly nodeKey?: string | undefined;
  /** The source of the node's configuration. */
  readonly source?: 'PROFILE' | 'HELPER' | undefined;
  readonly callsHome?: boolean | undefined;
  readonly isConfigured?: boolean;
  /** True if the node checks in, so that it can be updated. */
  readonly isEnrolled?: boolean | undefined;
  readonly hasProfiles?: boolean;
  readonly hasHelper?: boolean;
  /** True if `features.upgrades` is on. */
  readonly hasUpgrades?: boolean;
  readonly isCluster?: boolean;
  /** True if the profiles come from published revisions instead of files. */
  readonly isPublishing?: boolean;
}

const conditions = {
  DIALLED: { property: 'callsHome', value: false, label: 'For a dialled node' },
  CALLS_HOME: { property: 'callsHome', value: true, label: 'For a node that calls home' },
  NEW: { property: 'isConfigured', value: false, label: 'For a new node' },
  CONFIGURED: { property: 'isConfigured', value: true, label: 'For a configured node' },
  ENROLLED: { property: 'isEnrolled', value: true, label: 'For an enrolled node' },
  NOT_ENROLLED: { property: 'isEnrolled', value: false, label: 'For a node that is not enrolled' },
  PROFILES: { property: 'hasProfiles', value: true, label: 'With profiles' },
  HELPER: { property: 'hasHelper', value: true, label: 'With a helper' },
  NO_UPGRADES: { property: 'hasUpgrades', value: false, label: 'If upgrades are still off' },
  PUBLISHING: { property: 'isPublishing', value: true, label: 'If the site publishes its profiles' },
  NOT_PUBLISHING: {
    property: 'isPublishing',
    value: false,
    label: 'If the site reads its profiles from files',
  },
  CLUSTER: { property: 'isCluster', value: true, label: 'In a cluster' },
} as const;

export interface Step {
  /** EDIT changes the node's profile or the helper. RUN and UPDATE need a site that can start one. */
  readonly kind: 'MANUAL' | 'EDIT' | 'EDIT_PROFILES' | 'RUN' | 'UPDATE' | 'APPROVE';
  /** Commands are in double quotes. NAME, FINGERPRINT and SOURCE are placeholders. */
  readonly text: string;
  readonly only?: keyof typeof conditions;
}

/** A string is a manual step. */
export type Advice = string | Step | readonly Advice[];

export function step(kind: Step['kind'], text: string): Step {
  return { kind, text };
}

/** Restricts advice to the sites or nodes that meet a condition. */
export function only(condition: keyof typeof conditions, advice: Advice): Step[] {
  return stepsOf(advice).map((each) => ({ ...each, only: condition }));
}

/** Returns the steps, except those whose condition is known to be false. */
export function stepsOf(advice: Advice, known: Circumstances = {}): Step[] {
  if (typeof advice === 'string') return [step('MANUAL', advice)];
  if (!('kind' in advice)) return advice.flatMap((each) => stepsOf(each, known));
  if (advice.only === undefined) return [advice];
  const { property, value, label } = conditions[advice.only];
  if (known[property] === undefined) return [step(advice.kind, `${label}: ${advice.text}`)];
  return known[property] === value ? [step(advice.kind, advice.text)] : [];
}

/** Returns the advice as sentences, without a final full stop. */
export function renderAdvice(advice: Advice, known: Circumstances = {}): string {
  const steps = stepsOf(advice, known);
  const sentences = steps.map(({ text }) => text);
  const lastEdit = steps.findLastIndex(
    ({ kind }) => kind === 'EDIT_PROFILES' || (kind === 'EDIT' && known.source !== 'HELPER'),
  );
  // Without this step, a retry would send the same revision again.
  if (known.isPublishing && lastEdit >= 0)
    sentences.splice(lastEdit + 1, 0, 'Publish any edit with "slipway apply"');
  return fillIn(joinSentences(...sentences), known);
}

const sourceNames = { PROFILE: 'its profile', HELPER: 'the helper' };

/** Replaces the placeholders whose values are known. The text must not come from a node. */
export function fillIn(text: string, { identity, nodeKey, source }: Circumstances = {}): string {
  const values: Record<string, string | undefined> = {
    NAME: identity,
    FINGERPRINT: nodeKey,
    SOURCE: source === undefined ? 'its profile or the helper' : sourceNames[source],
  };
  return text.replaceAll(/\b(?:NAME|FINGERPRINT|SOURCE)\b/g, (word) => values[word] ?? word);
}
