// Formats nodes for the file-based service discovery of Prometheus, in the order of their profiles.

import { formatHostPort } from '../../../shared/net/addresses.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { type ExportedNode, excerpt, groupBy, sanitize, type Warn } from './export.ts';

/** The port of Prometheus's node exporter. */
export const defaultPort = 9_100;

/** Each node is a target group of its own, because the targets of a group share their labels. */
export function prometheusTargets(nodes: readonly ExportedNode[], port: number, warn: Warn): string {
  const allNames = new Set(nodes.flatMap(({ record }) => Object.keys(record.labels)));
  for (const [label, names] of groupBy(allNames, labelName))
    if (names.length > 1)
      warn(
        `the labels ${excerpt(names)} all become ${label}, which is left out if a node has several of them`,
      );
  const byProfile = groupBy(nodes, ({ record }) => record.profile ?? '');
  return jsonDocument(
    [...byProfile.values()].flat().map(({ record: { identity, profile, labels }, host }) => {
      const own = [...groupBy(Object.keys(labels), labelName)].flatMap(([label, [name = '', ...others]]) =>
        others.length === 0 ? [[label, labels[name]]] : [],
      );
      return {
        targets: [formatHostPort(host, port)],
        labels: { slipway_node: identity, slipway_profile: profile, ...Object.fromEntries(own) },
      };
    }),
  );
}

/** The prefix keeps a node from setting `job`, `instance`, `__address__` or any other label with a meaning. */
function labelName(name: string): string {
  return `slipway_label_${sanitize(name)}`;
}
