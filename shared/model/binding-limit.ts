// The number of bindings that a discovery instance holds. The provisioner warns before a site has that many.

export const maxDiscoveryBindings = 2_000_000;
