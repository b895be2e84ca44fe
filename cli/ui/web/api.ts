// Requests to the dashboard's server. URLs are relative, so they include the page's path, with its token or prefix.

import { useEffect, useState } from 'preact/hooks';
import type { ActionRequest, ExportRequest, Notice, SavedSelection } from '../protocol.ts';

const refreshMs = 2000;
const notResponding = 'slipway ui is not responding';
const actionKeyName = `slipway-action-key ${location.pathname}`;

/** True if the dashboard runs as a service: its URL survives a restart, and the user has signed in. */
export const isService = 'service' in document.documentElement.dataset;

export class ApiError extends Error {
  override readonly name = 'ApiError';
  /** The HTTP status, or 0 if the server did not respond. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Adds the browser's time zone, which differs from the server's behind a forwarded port. */
export function apiUrl(path: string, query: Record<string, string> | URLSearchParams = {}): string {
  const parameters = new URLSearchParams(query);
  parameters.set('zone', Intl.DateTimeFormat().resolvedOptions().timeZone);
  return `api/${path}?${parameters}`;
}

async function request<T>(url: string, init: RequestInit = {}): Promise<T> {
  return (await (await fetchOk(url, init)).json()) as T;
}

async function fetchOk(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, init).catch(() => {
    throw new ApiError(0, notResponding);
  });
  if (response.ok) return response;
  const { status } = response;
  // The session has ended, so the server now sends the sign-in page at this URL.
  if (isService && status === 401) location.reload();
  // A response without JSON comes from a proxy. HTTP/2 has no status text.
  const fallback = { message: status >= 502 ? notResponding : `the proxy answered with HTTP ${status}` };
  const { message } = (await response.json().catch(() => fallback)) as Notice;
  throw new ApiError(status, message);
}

/** @throws ApiError with the provisioner's reason if it refuses the action */
export function perform(action: ActionRequest): Promise<Notice> {
  return request(apiUrl('actions'), post(action));
}

/** Selects the nodes that match a query of the nodes page now. */
export function selectAll(query: string): Promise<SavedSelection> {
  return request(apiUrl('selection', new URLSearchParams(query)));
}

/** Saves the selected nodes as a CSV file. Without the byte order mark, Excel would not read it as UTF-8. */
export async function download(selection: ExportRequest, name: string): Promise<void> {
  const csv = await (await fetchOk(apiUrl('export'), post(selection))).blob();
  const href = URL.createObjectURL(new Blob(['\uFEFF', csv], { type: 'text/csv' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

function post(body: unknown): RequestInit {
  const actionKey = isService ? localStorage.getItem(actionKeyName) : null;
  const headers = {
    'content-type': 'application/json',
    ...(actionKey && { 'slipway-action-key': actionKey }),
  };
  return { method: 'POST', headers, body: JSON.stringify(body) };
}

/** Starts a session and loads the dashboard. @throws ApiError */
export async function signIn(token: string): Promise<void> {
  const body = new URLSearchParams({ token });
  const { actionKey } = await request<{ actionKey: string }>('api/session', { method: 'POST', body });
  try {
    localStorage.setItem(actionKeyName, actionKey);
    await request('api/session');
  } catch {
    throw new ApiError(0, 'the browser did not keep the session; allow cookies and site data for this site');
  }
  location.reload();
}

export async function signOut(): Promise<void> {
  await request('api/session', { method: 'DELETE' });
  localStorage.removeItem(actionKeyName);
  location.reload();
}

/** Shows the sign-in page if the session has ended. Ignores other failures. */
export function checkSession(): void {
  request('api/session').catch(() => {});
}

export interface Resource<T> {
  /** The last response. It belongs to the previous URL while `loading` is true. */
  readonly data: T | undefined;
  readonly error: ApiError | undefined;
  readonly loading: boolean;
}

/** Fetches a URL, and fetches it again periodically while the tab is visible unless `refresh` is false. */
export function useResource<T>(url: string, refresh = true): Resource<T> {
  const [state, setState] = useState<{ url?: string; data?: T | undefined; error?: ApiError }>({});
  useEffect(() => {
    const stop = new AbortController();
    let timer: number | undefined;
    const load = async () => {
      let again = refresh;
      try {
        const data = await request<T>(url, { signal: stop.signal });
        setState({ url, data });
      } catch (cause) {
        if (stop.signal.aborted) return;
        const error = cause instanceof ApiError ? cause : new ApiError(0, String(cause));
        // During an outage, the last response is more useful than an empty page.
        const isOutage = error.status === 0 || error.status >= 500;
        setState((last) => ({ url, error, data: isOutage && last.url === url ? last.data : undefined }));
        again ||= isOutage;
      }
      if (again && !stop.signal.aborted) schedule();
    };
    const schedule = () => {
      timer = setTimeout(() => (document.hidden ? schedule() : void load()), refreshMs);
    };
    void load();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [url, refresh]);
  const loading = state.url !== url;
  return { data: state.data, error: loading ? undefined : state.error, loading };
}
