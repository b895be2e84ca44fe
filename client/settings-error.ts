// The error for unusable connection settings.

/** An option, an environment variable, a context or a file that they name is invalid or missing. */
export class SettingsError extends Error {
  override readonly name = 'SettingsError';
  /** CERTIFICATE_REQUIRED means that no TLS setting was found at all. */
  readonly reason: 'SETTINGS_INVALID' | 'CERTIFICATE_REQUIRED' | 'CONTEXT_NOT_FOUND';

  constructor(message: string, options: { reason?: SettingsError['reason']; cause?: unknown } = {}) {
    super(message, options);
    this.reason = options.reason ?? 'SETTINGS_INVALID';
  }
}
