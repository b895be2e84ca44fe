// Checks the writes of a cluster member of 0.6.0, which reports them only in answer to a flush. Remove it in 0.8.0.

import type { SurveyPeers } from '../coverage.ts';

type Answers = Awaited<ReturnType<SurveyPeers>>;

/** Returns the answers if they all report their writes, and otherwise the answers to a flush. */
export async function withWritesOfOlderMembers(
  answers: Answers,
  flush: () => Promise<Answers>,
): Promise<Answers> {
  if (!answers.some((answer) => 'partitions' in answer && answer.writes === undefined)) return answers;
  return (await flush()).map((answer) =>
    'partitions' in answer
      ? { ...answer, writes: answer.writeError === undefined ? 'CURRENT' : 'FAILING' }
      : answer,
  );
}
