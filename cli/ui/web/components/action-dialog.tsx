// Asks for confirmation of an action, performs it, and shows the provisioner's refusal if there is one.

import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ActionRequest, NodeAction } from '../../protocol.js';
import { perform } from '../api.js';
import { asSentence } from '../text.js';

export type PendingAction =
  | { readonly action: 'pause' | 'resume' }
  | { readonly action: NodeAction; readonly identity: string };

/** Opens the dialog. Undefined if the user cannot perform actions. */
export type OnAction = ((pending: PendingAction) => void) | undefined;

export const actionLabels: Record<ActionRequest['action'], string> = {
  pause: 'Pause',
  resume: 'Resume',
  retry: 'Retry now',
  reprovision: 'Reprovision',
};

function describe(pending: PendingAction): readonly [question: string, effect: string] {
  switch (pending.action) {
    case 'pause':
      return [
        'Pause provisioning?',
        'No new runs start. Runs that have started configuring their node finish, and the others return to the front of the queue.',
      ];
    case 'resume':
      return ['Resume provisioning?', 'The provisioner admits nodes and starts runs again.'];
    case 'retry':
      return [`Retry ${pending.identity} now?`, 'This ends any hold or backoff and queues the node.'];
    case 'reprovision':
      return [
        `Reprovision ${pending.identity}?`,
        'The node restarts into provisioning mode, and then receives a new configuration and new credentials.',
      ];
  }
}

interface ActionDialogProps {
  readonly pending: PendingAction;
  readonly paused: boolean;
  /** Receives the result of a successful action, or a refusal that arrives after the dialog was closed. */
  readonly onDone: (message: string) => void;
  readonly onClose: () => void;
}

export function ActionDialog({ pending, paused, onDone, onClose }: ActionDialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [message, setMessage] = useState('');
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);

  const submit = async () => {
    setBusy(true);
    setError('');
    try {
      onDone((await perform('identity' in pending ? pending : { ...pending, message })).message);
      dialog.current?.close();
    } catch (cause) {
      const text = cause instanceof Error ? cause.message : String(cause);
      if (dialog.current?.open) setError(text);
      else onDone(`${actionLabels[pending.action]} failed: ${text}`);
    }
    setBusy(false);
  };

  const [question, effect] = describe(pending);
  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (!busy) void submit();
        }}
      >
        <h2 id="question">{question}</h2>
        <p class="muted">{effect}</p>
        {paused && pending.action === 'reprovision' && (
          <p class="banner warning">
            Provisioning is paused, so the node stays unconfigured until it resumes.
          </p>
        )}
        {!('identity' in pending) && (
          <label class="field">
            Message for other operators (optional)
            <input
              value={message}
              maxLength={1024}
              onInput={(event) => setMessage(event.currentTarget.value)}
            />
          </label>
        )}
        {error !== '' && (
          <p class="banner bad" role="alert">
            {asSentence(`the request failed: ${error}`)}
          </p>
        )}
        <div class="buttons">
          <button type="button" class="button" onClick={() => dialog.current?.close()}>
            {busy ? 'Close' : 'Cancel'}
          </button>
          <button
            type="submit"
            class={`button ${pending.action === 'reprovision' ? 'danger' : 'primary'}`}
            aria-disabled={busy}
          >
            {busy ? 'Sending…' : actionLabels[pending.action]}
          </button>
        </div>
      </form>
    </dialog>
  );
}
