// Asks for confirmation of an action, performs it, and shows the provisioner's refusal if there is one.

import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ActionRequest } from '../../protocol.ts';
import { perform } from '../api.ts';
import { type Prompt, sizeOf } from '../prompts.tsx';
import { href } from '../route.ts';
import { asSentence } from '../text.ts';
import { Prose } from './basics.tsx';

interface ActionDialogProps {
  readonly prompt: Prompt;
  /** The site's name and address, once they are known. */
  readonly site: string | undefined;
  readonly paused: boolean;
  /** Receives the result of a successful action, or a refusal that arrives after the dialog was closed. */
  readonly onDone: (message: string) => void;
  readonly onClose: () => void;
}

export function ActionDialog({ prompt, site, paused, onDone, onClose }: ActionDialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);

  const submit = async (form: HTMLFormElement) => {
    const fields = [...form.querySelectorAll('input')].map((input) => [
      input.name,
      input.type === 'number' ? input.valueAsNumber : input.value,
    ]);
    setBusy(true);
    setError('');
    try {
      const { message, rollout } = await perform({ ...prompt.request, ...Object.fromEntries(fields) });
      onDone(message);
      prompt.onDone?.();
      if (rollout && dialog.current?.open) location.assign(href('change', { id: rollout }));
      dialog.current?.close();
    } catch (cause) {
      const text = cause instanceof Error ? cause.message : String(cause);
      if (dialog.current?.open) setError(text);
      else onDone(`${prompt.label} failed: ${text}`);
    }
    setBusy(false);
  };

  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (!busy) void submit(event.currentTarget);
        }}
      >
        <h2 id="question">{prompt.question}</h2>
        <p class="muted">
          <Prose text={prompt.effect} />
        </p>
        {site && (
          <p>
            At site <strong>{site}</strong>
          </p>
        )}
        {paused && prompt.whilePaused && <p class="banner warning">{prompt.whilePaused}</p>}
        {prompt.details}
        <Fields request={prompt.request} />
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
            class={`button ${prompt.isDangerous ? 'danger' : 'primary'}`}
            aria-disabled={busy}
          >
            {busy ? 'Sending…' : prompt.label}
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** Each input is named after the property of the request that it replaces. */
function Fields({ request }: { readonly request: ActionRequest }): JSX.Element | null {
  if ('message' in request) {
    return (
      <label class="field">
        Message for other operators (optional)
        <input name="message" maxLength={1024} />
      </label>
    );
  }
  if ('fingerprint' in request) {
    return (
      <label class="field">
        Fingerprint
        <input
          name="fingerprint"
          placeholder="SHA256:…"
          maxLength={100}
          required
          autocomplete="off"
          spellcheck={false}
        />
      </label>
    );
  }
  if (!('batchSize' in request) || ('selection' in request && sizeOf(request.selection) === 1)) return null;
  return (
    <div class="fields">
      <label class="field">
        Nodes at once
        <input name="batchSize" type="number" min={1} max={1000} required defaultValue={request.batchSize} />
      </label>
      <label class="field">
        Stop after this many failures
        <input
          name="maxFailures"
          type="number"
          min={1}
          max={1_000_000}
          required
          defaultValue={request.maxFailures}
        />
      </label>
    </div>
  );
}
