// The top bar: navigation, connection state, the caller, the theme switch, and pause or resume.

import type { JSX } from 'preact';
import type { PageName, Tone } from '../../protocol.ts';
import type { Connection, Live } from '../live.ts';
import { type OnAction, pausePrompt, resumePrompt } from '../prompts.tsx';
import { href } from '../route.ts';
import type { Theme } from '../theme.ts';
import { Icon } from './icon.tsx';
import { SignOut } from './sign-out.tsx';

const links = [
  ['overview', 'Overview'],
  ['nodes', 'Nodes'],
  ['identities', 'Identities'],
  ['changes', 'Changes'],
  ['events', 'Events'],
  ['services', 'Services'],
] as const;

const parents: Partial<Record<PageName, PageName>> = {
  node: 'nodes',
  change: 'changes',
  plan: 'changes',
};

const connectionLabels: Record<Connection['state'], readonly [string, Tone]> = {
  connecting: ['Connecting', 'neutral'],
  live: ['Live', 'good'],
  unavailable: ['Disconnected', 'bad'],
  lost: ['Disconnected', 'bad'],
  expired: ['Disconnected', 'bad'],
};

interface HeaderProps {
  readonly page: PageName;
  readonly live: Live;
  readonly theme: Theme;
  readonly onToggleTheme: () => void;
  readonly onAction: OnAction;
}

export function Header({ page, live, theme, onToggleTheme, onAction }: HeaderProps): JSX.Element {
  const { overview } = live;
  const [label, tone] = connectionLabels[live.connection.state];
  const current = parents[page] ?? page;
  const counts: Partial<Record<PageName, number>> = overview
    ? { overview: overview.attention.length, identities: overview.pendingMachines }
    : {};
  const hasFailure = overview?.attention.some((item) => item.tone === 'bad');
  const themeLabel = `Switch to the ${theme === 'dark' ? 'light' : 'dark'} theme`;
  return (
    <header class="top">
      <div class="top-content">
        <a class="brand" href={href('overview')}>
          <img src="icon.svg" alt="" width="26" height="26" />
          <span class="label">Slipway</span>
          {overview !== undefined && <span class="site">{overview.site}</span>}
        </a>
        <nav aria-label="Main">
          {links.map(([name, text]) => (
            <a key={name} href={href(name)} aria-current={name === current ? 'page' : undefined}>
              {text}
              {Boolean(counts[name]) && (
                <span class={name === 'overview' && hasFailure ? 'badge bad' : 'badge warning'}>
                  {counts[name]}
                </span>
              )}
            </a>
          ))}
        </nav>
        <div class="tools">
          <span class={`connection ${tone}`}>
            <span class="dot" />
            <span class="label">{label}</span>
          </span>
          {overview !== undefined && (
            <span class="caller" title="The name in your certificate">
              <Icon name="user" /> {overview.caller.name}
            </span>
          )}
          {overview?.caller.canOperate === false && <span class="badge neutral">Read-only</span>}
          {onAction !== undefined && (
            <button
              type="button"
              class={overview?.paused ? 'button primary' : 'button'}
              onClick={() => onAction(overview?.paused ? resumePrompt : pausePrompt)}
            >
              <Icon name={overview?.paused ? 'play' : 'pause'} />
              <span class="label">{overview?.paused ? 'Resume' : 'Pause'}</span>
            </button>
          )}
          <button
            type="button"
            class="button square"
            aria-label={themeLabel}
            title={themeLabel}
            onClick={onToggleTheme}
          >
            <Icon name={theme === 'dark' ? 'sun' : 'moon'} />
          </button>
          <SignOut />
        </div>
      </div>
    </header>
  );
}
