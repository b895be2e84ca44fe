// The list of everything that needs an operator, with a link to each remedy.

import type { JSX } from 'preact';
import type { Banner, Overview } from '../../protocol.js';
import { href } from '../route.js';
import { Card } from './basics.js';
import { Icon } from './icon.js';

/** A pause has no link, and stays a banner. */
export function attentionItems({ banners, attention }: Overview): Banner[] {
  return [...banners.filter(({ link }) => link !== undefined), ...attention].sort(
    (a, b) => Number(a.tone !== 'bad') - Number(b.tone !== 'bad'),
  );
}

export function Attention({ overview }: { readonly overview: Overview }): JSX.Element {
  const items = attentionItems(overview);
  if (items.length === 0) {
    return (
      <section class="card all-clear good" aria-label="Needs attention">
        <Icon name="check" />
        <h2>Nothing needs your attention</h2>
      </section>
    );
  }
  return (
    <Card title="Needs attention">
      <ul class="items attention">
        {items.map(({ title, text, tone, link }, index) => (
          <li key={index} class={tone}>
            <Icon name="alert" />
            <div>
              <strong>{title}</strong> <span class="muted">{text}</span>
            </div>
            {link && (
              <a class="button small" href={href(link.page, link.query)}>
                {link.label}
              </a>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}
