// The list of everything that needs an operator, with a link to each remedy.

import type { JSX } from 'preact';
import type { Overview } from '../../protocol.ts';
import { href } from '../route.ts';
import { Card } from './basics.tsx';
import { Icon } from './icon.tsx';

export function Attention({ overview }: { readonly overview: Overview }): JSX.Element {
  const { attention: items, gaps } = overview;
  if (items.length + gaps.length === 0) {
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
        {items.map(({ title, text, output = [], tone, link }, index) => (
          <li key={index} class={tone}>
            <Icon name="alert" />
            <div>
              <strong>{title}</strong> <p class="muted">{text}</p>
              {output.length > 0 && <pre class="output">{output.join('\n')}</pre>}
            </div>
            {link && (
              <a class="button small" href={href(link.page, link.query)}>
                {link.label}
              </a>
            )}
          </li>
        ))}
      </ul>
      {gaps.length > 0 && <p class="card-body muted">{gaps.join(' ')}</p>}
    </Card>
  );
}
