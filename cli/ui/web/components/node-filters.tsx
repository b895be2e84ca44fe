// The filters that select nodes, for the nodes page and the plan. Their names are those of the commands' flags.

import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Choice, Overview, PageName } from '../../protocol.ts';
import { href } from '../route.ts';
import { ListFilter, Search, Select } from './filters.tsx';

interface NodeFiltersProps {
  readonly page: PageName;
  readonly query: URLSearchParams;
  readonly overview: Overview | undefined;
  /** The page's own controls, which are among the further filters. */
  readonly children?: ComponentChildren;
}

/** These parameters order and page a list. */
const otherParameters = ['sort', 'dir', 'page'];

/** The other filters are hidden until one is set, or the user asks for them. */
const mainFilters = ['search', 'health', 'profile'];

/** Returns the query's filters as a query string. */
export function filtersIn(query: URLSearchParams): string {
  return String(new URLSearchParams([...query].filter(([name]) => !otherParameters.includes(name))));
}

export function NodeFilters({ page, query, overview, children }: NodeFiltersProps): JSX.Element {
  const { counts = [], findings = [], profiles = [], expiries = [] } = overview?.health ?? {};
  const healths = counts.map(({ key, label }): Choice => [key, label]);
  const names = profiles.map(({ filter, label }): Choice => [filter, label]);
  const periods = expiries.map(({ within, label }): Choice => [within, label]);
  const isFurtherSet = [...query.keys()].some((name) => ![...mainFilters, ...otherParameters].includes(name));
  const [isExpanded, setExpanded] = useState(isFurtherSet);
  return (
    <>
      <div class="toolbar">
        <Search name="search" label="Search by name or glob" query={query} />
        <Select name="health" label="Health" all="Any health" options={healths} query={query} />
        <Select name="profile" label="Profile" all="All profiles" options={names} query={query} />
        {!isFurtherSet && (
          <button
            type="button"
            class="link"
            aria-expanded={isExpanded}
            onClick={() => setExpanded(!isExpanded)}
          >
            {isExpanded ? 'Fewer filters' : 'More filters'}
          </button>
        )}
        {filtersIn(query) !== '' && <a href={href(page)}>Clear filters</a>}
      </div>
      {(isExpanded || isFurtherSet) && (
        <div class="toolbar">
          <Select name="finding" label="Finding" all="Any finding" options={findings} query={query} />
          <Select name="expires-within" label="Expiry" all="Any expiry" options={periods} query={query} />
          {children}
          <ListFilter name="label" label="Label" form="name=value" pattern="[^=]+=.*" query={query} />
          {overview?.caller.canOperate && (
            <ListFilter name="data" label="Data" form="column=glob" pattern="[^=]+=.+" query={query} />
          )}
          <ListFilter name="exclude" label="Exclude" form="name or glob" pattern=".*\S.*" query={query} />
        </div>
      )}
    </>
  );
}
