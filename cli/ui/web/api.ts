// Requests to the dashboard's server. URLs are relative, so they include the access token in the page's path.

import { useEffect, useState } from 'preact/hooks';
import type { ActionRequest, Notice } from '../protocol.js';

const refreshMs = 2000;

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

async function request<T>(url: string, init: RequestInit): Promise<T> {
  const response = await fetch(url, init).catch(() => {
    throw new ApiError(0, 'slipway ui is not responding');
  });
  if (response.ok) return (await response.json()) as T;
  const { message } = (await response.json().catch(() => ({ message: response.statusText }))) as Notice;
  throw new ApiError(response.status, message);
}

/** @throws ApiError with the provisioner's reason if it refuses the action */
export function perform(action: ActionRequest): Promise<Notice> {
  const headers = { 'content-type': 'application/json' };
  return request(apiUrl('actions'), { method: 'POST', headers, body: JSON.stringify(action) });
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
