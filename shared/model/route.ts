// A node's route: how services reach it. A node that calls home has no listening port, so its address is its source
// IP address with port 0. The route therefore travels with the address through sightings, events and records.

export type Route = 'direct' | 'call-home';

/** The port in the reports and the address of a node that calls home. */
export const callHomePort = 0;

/** Returns true if the node at this IP address and port is reached through its stream to discovery. */
export function isCallHome(address: string): boolean {
  return address.endsWith(`:${callHomePort}`);
}

/** Returns the route for an IP address and port. */
export function routeOf(address: string): Route {
  return isCallHome(address) ? 'call-home' : 'direct';
}

/** Omits the placeholder port of a node that calls home. */
export function displayAddress(address: string): string {
  return isCallHome(address) ? address.slice(0, address.lastIndexOf(':')) : address;
}
