// Role-based access control for RPCs. Access is checked when a call starts, before its request is read.

import {
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServiceDefinition,
  status,
} from '@grpc/grpc-js';
import type { Logger } from '../../telemetry/logger.ts';
import type { Role } from '../../tls/roles.ts';
import { RpcError, toStatus } from '../errors.ts';
import type { AuthorisedStreams } from './authorised-streams.ts';
import { type AuthContext, certificateName } from './peer-name.ts';

/** `OPEN` allows any caller. Otherwise the caller needs one of the listed roles. */
export type Access = 'OPEN' | readonly Role[];

/** Access rules for a service, keyed by RPC name, such as `WatchNodes`. */
export type AccessTable = Readonly<Record<string, Access>>;

/** Determines a caller's roles. */
export interface Authenticator {
  /** @throws RpcError UNAUTHENTICATED if the caller presented no valid certificate */
  rolesOf(context: AuthContext): ReadonlySet<Role>;
}

/**
 * Access rules for a server, keyed by path, such as `/slipway.discovery.v1.NodeDiscoveryService/WatchNodes`.
 */
export class AccessByPath {
  readonly #access = new Map<string, Access>();

  /** @throws Error if the table's keys do not match the service's RPCs */
  add(definition: ServiceDefinition, table: AccessTable): void {
    const unused = new Set(Object.keys(table));
    for (const { path } of Object.values(definition)) {
      const name = path.slice(path.lastIndexOf('/') + 1);
      const access = Object.hasOwn(table, name) ? table[name] : undefined;
      if (access === undefined) throw new Error(`no access rule is defined for ${path}`);
      unused.delete(name);
      this.#access.set(path, access);
    }
    for (const name of unused) throw new Error(`an access rule is defined for the unknown RPC ${name}`);
  }

  addAll(definition: ServiceDefinition, access: Access): void {
    for (const { path } of Object.values(definition)) this.#access.set(path, access);
  }

  /** Returns an interceptor that rejects calls without the required role and calls to RPCs without a rule. */
  interceptor(authenticator: Authenticator, log: Logger, streams: AuthorisedStreams): ServerInterceptor {
    return ({ path, requestStream, responseStream }, call) => {
      const access = this.#access.get(path);
      let context: AuthContext | undefined;
      const contextOf = () => {
        context ??= call.getAuthContext();
        return context;
      };
      const check = () => checkAccess(path, access, contextOf, authenticator);
      const error = check();
      if (error === undefined) {
        const isAuthorisedStream = access !== 'OPEN' && (requestStream || responseStream);
        return isAuthorisedStream ? streams.track(call, check) : new ServerInterceptingCall(call);
      }
      const errorStatus = toStatus(error);
      log.debug(
        { event: 'call_refused', rpc: path, peer: call.getPeer(), why: errorStatus.details },
        'a call was refused',
      );
      return new ServerInterceptingCall(call, { start: () => call.sendStatus(errorStatus) });
    };
  }
}

/** Returns the error to send, or undefined if the call is allowed. */
function checkAccess(
  path: string,
  access: Access | undefined,
  contextOf: () => AuthContext,
  authenticator: Authenticator,
): unknown {
  if (access === 'OPEN') return undefined;
  try {
    const context = contextOf();
    const grantedRoles = authenticator.rolesOf(context);
    if (access?.some((role) => grantedRoles.has(role))) return undefined;
    return roleMissing(path, access ?? [], grantedRoles, certificateName(context));
  } catch (error) {
    return error;
  }
}

function roleMissing(
  path: string,
  requiredRoles: readonly Role[],
  grantedRoles: ReadonlySet<Role>,
  name: string,
): RpcError {
  const held = grantedRoles.size === 0 ? 'no role' : `the role ${[...grantedRoles].join(', ')}`;
  const holder = name === '' ? 'this certificate' : `the certificate of "${name}"`;
  const message = `${path.slice(1)} needs the role ${requiredRoles.join(' or ')}; ${holder} has ${held}`;
  const metadata = { required_roles: requiredRoles.join() };
  return new RpcError(status.PERMISSION_DENIED, message, { reason: 'ROLE_MISSING', metadata });
}
