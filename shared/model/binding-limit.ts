// The number of bindings that a discovery instance holds. The provisioner warns before a site has that many.

/** The bindings of which a discovery instance holds a copy. @limit discovery The oldest is evicted. */
export const maxDiscoveryBindings = 2_000_000;
