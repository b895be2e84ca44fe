// Controls for filtering and paging lists. Their state is in the URL.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Choice, PageName } from '../../protocol.ts';
import { href, setFilters } from '../route.ts';
import { Icon } from './icon.tsx';

const debounceMs = 200;

interface FilterProps {
  /** The URL parameter. */
  readonly name: string;
  readonly label: string;
  readonly query: URLSearchParams;
}

/** A search box, which the `/` key focuses. */
export function Search({ name, label, query }: FilterProps): JSX.Element {
  const value = query.get(name) ?? '';
  const [draft, setDraft] = useState<string>();
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (draft === undefined) return;
    if (draft === value) return setDraft(undefined);
    const timer = setTimeout(() => setFilters({ [name]: draft }), debounceMs);
    return () => clearTimeout(timer);
  }, [draft, value, name]);
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (event.key !== '/' || event.target instanceof HTMLInputElement) return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <div class="search">
      <Icon name="search" />
      <input
        ref={input}
        type="search"
        aria-label={label}
        placeholder={label}
        maxLength={250}
        spellcheck={false}
        value={draft ?? value}
        onInput={(event) => setDraft(event.currentTarget.value)}
      />
      <kbd>/</kbd>
    </div>
  );
}

interface SelectProps extends FilterProps {
  /** The text of the option that disables the filter. */
  readonly all: string;
  readonly options: readonly Choice[];
}

export function Select({ name, label, query, all, options }: SelectProps): JSX.Element {
  const value = query.get(name) ?? '';
  const isListed = value === '' || options.some(([each]) => each === value);
  return (
    <select
      aria-label={label}
      value={value}
      onChange={(event) => setFilters({ [name]: event.currentTarget.value })}
    >
      <option value="">{all}</option>
      {[...options, ...(isListed ? [] : [[value, value]])].map(([each, text]) => (
        <option key={each} value={each}>
          {text}
        </option>
      ))}
    </select>
  );
}

export function RemovableChip({
  text,
  onRemove,
}: {
  readonly text: string;
  readonly onRemove: () => void;
}): JSX.Element {
  return (
    <button type="button" class="chip removable" aria-label={`Remove the filter ${text}`} onClick={onRemove}>
      <span>{text}</span>
      <Icon name="close" />
    </button>
  );
}

interface ListFilterProps extends FilterProps {
  /** Describes a valid value, which must match `pattern`. */
  readonly form: string;
  readonly pattern: string;
}

/** An input that adds a value to a repeatable filter, and a chip for each one. */
export function ListFilter({ name, label, form, pattern, query }: ListFilterProps): JSX.Element {
  const [text, setText] = useState('');
  const values = query.getAll(name);
  return (
    <>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          setFilters({ [name]: [...new Set([...values, text.trim()])] });
          setText('');
        }}
      >
        <input
          aria-label={label}
          placeholder={`${label}: ${form}`}
          title={`Type ${form} and press Enter`}
          pattern={pattern}
          required
          spellcheck={false}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </form>
      {values.map((value) => (
        <RemovableChip
          key={value}
          text={value}
          onRemove={() => setFilters({ [name]: values.filter((each) => each !== value) })}
        />
      ))}
    </>
  );
}

interface PagerProps {
  readonly page: PageName;
  readonly query: URLSearchParams;
  /** The token of the next page, or an empty string. */
  readonly next: string;
  readonly summary: string;
}

/** Page tokens only lead forward, so the pager remembers the token that led to each page. */
export function Pager({ page, query, next, summary }: PagerProps): JSX.Element {
  const token = query.get('page') ?? '';
  const previous = useRef(new Map<string, string>()).current;
  const go = (target: string) => {
    const changed = new URLSearchParams(query);
    changed.set('page', target);
    location.assign(href(page, changed));
    scrollTo(0, 0);
  };
  return (
    <div class="pager">
      <span class="muted">{summary}</span>
      <button
        type="button"
        class="button"
        disabled={token === ''}
        onClick={() => go(previous.get(token) ?? '')}
      >
        {token === '' || previous.has(token) ? 'Previous' : 'First page'}
      </button>
      <button
        type="button"
        class="button"
        disabled={next === ''}
        onClick={() => {
          if (next !== token) previous.set(next, token);
          go(next);
        }}
      >
        Next
      </button>
    </div>
  );
}
