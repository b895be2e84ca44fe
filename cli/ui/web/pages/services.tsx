// The services page: the provisioner, its cluster and its dependencies. The banners above it give the remedies.

import type { JSX } from 'preact';
import type { Member, ServiceRow, Services } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import { Badge, Card, Facts, Pending } from '../components/basics.tsx';
import { Members } from '../components/members.tsx';
import { type OnAction, testWebhookPrompt } from '../prompts.tsx';

interface ServicesPageProps {
  readonly members: readonly Member[];
  readonly onAction: OnAction;
}

export function ServicesPage({ members, onAction }: ServicesPageProps): JSX.Element {
  const { data, error } = useResource<Services>(apiUrl('services'));
  return (
    <>
      <div class="title">
        <h1>Services</h1>
      </div>
      {data === undefined ? (
        <div class="card">
          <Pending what="the services" error={error?.message} />
        </div>
      ) : (
        <div class="columns top-aligned">
          <div class="stack">
            <Card title="Provisioner">
              <Facts facts={data.provisioner} />
            </Card>
            <Members members={members} />
          </div>
          <div class="stack">
            <Rows title="Discovery" rows={data.discovery} />
            <Rows
              title="Webhooks"
              rows={data.webhooks}
              onTest={onAction && ((name) => onAction(testWebhookPrompt(name)))}
            />
            <Rows title="Credentials of the provisioner" rows={data.credentials} />
          </div>
        </div>
      )}
    </>
  );
}

interface RowsProps {
  readonly title: string;
  readonly rows: readonly ServiceRow[];
  readonly onTest?: ((name: string) => void) | undefined;
}

function Rows({ title, rows, onTest }: RowsProps): JSX.Element {
  return (
    <Card title={title} aside={rows.length === 0 && <span class="muted">None</span>}>
      <ul class="items">
        {rows.map(({ name, state, details }) => (
          <li key={name} class="service">
            <div>
              <strong>{name}</strong>
              {details.map((detail) => (
                <p key={detail} class="muted">
                  {detail}
                </p>
              ))}
            </div>
            {onTest && (
              <button
                type="button"
                class="button small"
                aria-label={`Test ${name}`}
                onClick={() => onTest(name)}
              >
                Test
              </button>
            )}
            <Badge {...state} />
          </li>
        ))}
      </ul>
    </Card>
  );
}
