// Small building blocks that several pages use.

import type { ComponentChildren, JSX } from 'preact';
import type { Fact, HealthName, StateName, TonedText } from '../../protocol.ts';
import { href } from '../route.ts';
import { asSentence } from '../text.ts';
import { Icon, type IconName } from './icon.tsx';

interface CardProps {
  readonly title: string;
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, aside, children }: CardProps): JSX.Element {
  return (
    <section class="card" aria-label={title}>
      <div class="card-head">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

export function Badge({ text, tone }: TonedText): JSX.Element {
  return <span class={`badge ${tone}`}>{text}</span>;
}

export function StateBadge({ state }: { readonly state: StateName }): JSX.Element {
  return (
    <span class="badge" data-state={state.key}>
      <span class="dot" />
      {state.label}
    </span>
  );
}

export function HealthBadge({ health }: { readonly health: HealthName }): JSX.Element {
  return (
    <span class="badge" data-health={health.key}>
      <span class="dot" />
      {health.label}
    </span>
  );
}

export function NodeLink({ identity }: { readonly identity: string }): JSX.Element {
  return <a href={href('node', { id: identity })}>{identity}</a>;
}

interface EmptyProps {
  readonly icon: IconName;
  readonly title: string;
  readonly children?: ComponentChildren;
}

export function Empty({ icon, title, children }: EmptyProps): JSX.Element {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children !== undefined && <p>{children}</p>}
    </div>
  );
}

/** Shown in place of data that has not arrived: the error if there is one, otherwise a loading indicator. */
export function Pending({
  what,
  error,
}: {
  readonly what: string;
  readonly error: string | undefined;
}): JSX.Element {
  if (error !== undefined) {
    return (
      <Empty icon="alert" title={`Cannot load ${what}`}>
        {asSentence(error)}
      </Empty>
    );
  }
  return (
    <div class="empty" aria-busy="true">
      <span class="spinner" />
      <p>Loading {what}…</p>
    </div>
  );
}

const codeFacts: ReadonlySet<string> = new Set([
  'fingerprint',
  'revision',
  'replaced',
  'commit',
  'edited files',
  'on nodes',
  'boot',
  'change',
  'rollout',
]);

export function Facts({
  facts,
  children,
}: {
  readonly facts: readonly Fact[];
  readonly children?: ComponentChildren;
}): JSX.Element {
  return (
    <dl class="facts">
      {facts.map(({ name, lines }) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd class={codeFacts.has(name) ? 'code' : undefined}>
            {lines.map(({ text, tone }, index) => (
              <p key={index} class={tone === 'neutral' ? undefined : `toned ${tone}`}>
                {text}
              </p>
            ))}
          </dd>
        </div>
      ))}
      {children}
    </dl>
  );
}

/** Renders nothing without facts. */
export function FactsCard({
  title,
  facts,
}: {
  readonly title: string;
  readonly facts: readonly Fact[];
}): JSX.Element | null {
  if (facts.length === 0) return null;
  return (
    <Card title={title}>
      <Facts facts={facts} />
    </Card>
  );
}

/** Each label links to the nodes that have it. */
export function Labels({ labels }: { readonly labels: readonly string[] }): JSX.Element {
  return (
    <span class="labels">
      {labels.map((label) => (
        <a key={label} class="chip" title={label} href={href('nodes', { label })}>
          {label}
        </a>
      ))}
    </span>
  );
}

/** Shows the parts between backticks as code. */
export function Prose({ text }: { readonly text: string }): JSX.Element {
  return (
    <>{text.split('`').map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}</>
  );
}

interface CheckboxProps {
  readonly label: string;
  readonly checked: boolean;
  /** Undefined disables it. */
  readonly onChange: ((checked: boolean) => void) | undefined;
}

export function Checkbox({ label, checked, onChange }: CheckboxProps): JSX.Element {
  return (
    <input
      type="checkbox"
      aria-label={label}
      checked={checked}
      disabled={onChange === undefined}
      onChange={(event) => onChange?.(event.currentTarget.checked)}
    />
  );
}
