// Defines the inventory that GetInventory returns.

/** The part of the inventory that the platform provides. */
export interface Facts {
  readonly agents: readonly string[];
  readonly classes: readonly string[];
  readonly collectives: readonly string[];
  readonly mainCollective: string;
  readonly dataPlugins: readonly string[];
  readonly machinesJson: string;
  /** A JSON object, as text so that large integers and key order survive. */
  readonly factsJson: string;
}

export interface Inventory extends Facts {
  readonly version: string;
  readonly upgradable: boolean;
}
