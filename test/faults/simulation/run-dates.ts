// Dates runs by the simulated clock. The provisioner reads a run's date from its ID, which has the real time.

import { onTestFinished, vi } from 'vitest';
import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import * as runIds from '../../../services/provisioner/model/run-id.ts';
import type { Simulation } from './simulation.ts';

/** Applies until the test ends. Returns the function that must receive every event. */
export function simulateRunDates(simulation: Simulation): (event: ProvisioningEvent) => void {
  const dates = new Map<string, number>();
  const now = () => Math.round(simulation.clock.now() + simulation.clockOffsetMs);
  const createdAt = vi.spyOn(runIds, 'createdAt').mockImplementation((runId) => dates.get(runId) ?? now());
  onTestFinished(() => createdAt.mockRestore());
  return (event) => {
    if (event.type === 'RUN_STARTED' || event.type === 'UPDATE_STARTED') dates.set(event.runId, now());
  };
}
