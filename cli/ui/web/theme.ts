// Selects the light or dark theme: the system's, unless the user has chosen one.

import { useEffect, useState } from 'preact/hooks';

export type Theme = 'light' | 'dark';

const storageKey = 'slipway-theme';
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

/** Browsers that block site data throw on any access to localStorage. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

function preferredTheme(): Theme {
  const chosen = withStorage((storage) => storage.getItem(storageKey));
  if (chosen === 'light' || chosen === 'dark') return chosen;
  return systemIsDark.matches ? 'dark' : 'light';
}

/** Applies the theme before components render, because charts read their colours from the styles. */
function applied(theme: Theme): Theme {
  document.documentElement.dataset.theme = theme;
  return theme;
}

/** Returns the theme and a function that switches to the other one. */
export function useTheme(): [Theme, () => void] {
  const [theme, setTheme] = useState(() => applied(preferredTheme()));
  useEffect(() => {
    const update = () => setTheme(applied(preferredTheme()));
    systemIsDark.addEventListener('change', update);
    return () => systemIsDark.removeEventListener('change', update);
  }, []);
  const toggle = () => {
    const other = theme === 'dark' ? 'light' : 'dark';
    withStorage((storage) => storage.setItem(storageKey, other));
    setTheme(applied(other));
  };
  return [theme, toggle];
}
