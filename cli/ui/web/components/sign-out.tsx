// The header's sign-out button, which only a dashboard that runs as a service shows.

import type { JSX } from 'preact';
import { isService, signOut } from '../api.ts';

export function SignOut(): JSX.Element | null {
  if (!isService) return null;
  const onClick = () =>
    signOut().catch(({ message }: Error) => alert(`You are still signed in: ${message}.`));
  return (
    <button type="button" class="button square" aria-label="Sign out" title="Sign out" onClick={onClick}>
      <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
        <path d="M8 3H4v14h4M13 6l4 4-4 4M17 10H8" />
      </svg>
    </button>
  );
}
