// Connects to the provisioner's secret service, which older releases lack.

import { SecretServiceService } from '../../shared/gen/slipway/provisioner/v1/secrets.ts';
import { newerService } from './compat/newer-service.ts';

/** Calls `use` with a connection, and then closes it. */
export const withSecrets = newerService(SecretServiceService, 'store secrets');
