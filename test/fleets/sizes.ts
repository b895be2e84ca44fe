// Lets environment variables override the sizes of the fleet tests.

export function size(
  variable:
    | 'CLUSTER_NODES'
    | 'EPHEMERAL_NODES'
    | 'RECORDS_NODES'
    | 'FLEET_NODES'
    | 'FLEET_KILLS'
    | 'ROLLOUT_INSTANCES'
    | 'ROLLOUT_NODES',
  fallback: number,
): number {
  const text = process.env[variable] ?? '';
  return /^\d+$/.test(text) ? Number(text) : fallback;
}
