// Entry point of the sign-in page. The server sends it in place of the dashboard, so the URL keeps its fragment.

import { type JSX, render } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { signIn } from '../api.ts';
import { asSentence } from '../text.ts';
import { useTheme } from '../theme.ts';

function SignIn(): JSX.Element {
  useTheme();
  const [error, setError] = useState('');
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    setError('');
    signIn(input.current?.value ?? '').catch(({ message }: Error) => {
      setError(asSentence(message));
      input.current?.focus();
      input.current?.select();
    });
  };
  return (
    <main class="sign-in">
      <p class="brand">
        <img src="icon.svg" alt="" width="32" height="32" />
        Slipway
      </p>
      <form class="card" method="post" onSubmit={submit}>
        <div>
          <h1>Sign in</h1>
          <p class="muted">Ask the administrator of this dashboard for its token.</p>
        </div>
        <label class="field">
          Access token
          <input
            ref={input}
            type="password"
            name="token"
            autocomplete="current-password"
            required
            aria-describedby={error === '' ? undefined : 'error'}
          />
        </label>
        {error !== '' && (
          <p id="error" class="banner bad" role="alert">
            {error}
          </p>
        )}
        <button type="submit" class="button primary">
          Sign in
        </button>
      </form>
    </main>
  );
}

// A proxy that removes the path prefix also forwards it without the final slash, which relative URLs need.
if (location.pathname.endsWith('/')) render(<SignIn />, document.body);
else
  location.replace(`${location.origin}${location.pathname.replace(/\/sign-in\.html$/, '')}/${location.hash}`);
