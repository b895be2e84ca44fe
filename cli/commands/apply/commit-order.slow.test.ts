import { rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Transport } from '../../../client/transport.ts';
import {
  ApplyChangeResponse,
  PlanChangeResponse,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ListProfileInputsResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  ListRevisionsResponse,
  ProposeRevisionResponse,
  type Revision,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { gitEnv, Repository } from '../../../test/support/git-repository.ts';
import { oneProfile } from '../../../test/support/profiles.ts';

const profiles = oneProfile('files: [{ path: motd, content: a }]');
const sameFiles = { id: 'aaaaaaaa11' };

/** Answers the command's calls in place of a provisioner with this history, newest first. */
function siteWith(
  history: readonly (string | Partial<Revision>)[],
  over: Partial<ProposeRevisionResponse> = {},
) {
  const proposal = {
    id: 'bbbbbbbb22',
    currentId: 'aaaaaaaa11',
    base: 'v1',
    requireNewerCommit: true,
    ...over,
  };
  const revisions = history.map((each) => ({
    id: proposal.currentId,
    ...(typeof each === 'string' ? { commit: each } : each),
  }));
  const change = ApplyChangeResponse.create({ change: { id: 'c0ffee00', published: true } });
  const replies: Record<string, unknown> = {
    GetStatus: GetStatusResponse.create({ version: '0.7.0', ready: true }),
    ProposeRevision: ProposeRevisionResponse.create(proposal),
    ListRevisions: ListRevisionsResponse.create({ revisions }),
    ListChanges: { changes: [] },
    GetRevisionFiles: {
      files: { profilesFile: 'p', files: [{ path: 'p', content: Buffer.from(profiles) }] },
    },
    ListProfileInputs: ListProfileInputsResponse.create({ appliedFilters: ['identities'] }),
    PlanChange: PlanChangeResponse.create({ plan: { updatesEnabled: true } }),
    ApplyChange: change,
    GetChange: change,
    PublishRevision: {},
  };
  const writes: unknown[] = [];
  const spy = vi.spyOn(Transport.prototype, 'call').mockImplementation(async ({ path }, request) => {
    const name = path.slice(path.lastIndexOf('/') + 1);
    if (name === 'ApplyChange' || name === 'PublishRevision') writes.push(request);
    return replies[name];
  });
  onTestFinished(() => spy.mockRestore());
  const connection = ['--insecure', '--provisioner', '127.0.0.1:1'];
  const run = async (argv: readonly string[], answer?: string, env = gitEnv) => {
    const options = { env, ...(answer !== undefined && { answer }) };
    const { code, out, err } = await slipway(['apply', ...argv, '--json', ...connection], options);
    const warnings = err.match(/^warning: .*/gm) ?? [];
    return { code, order: JSON.parse(out).commitOrder, warnings, writes: writes.splice(0) };
  };
  const apply = ({ directory }: Repository, ...flags: string[]) => run([directory, '--yes', ...flags]);
  const show = ({ directory }: Repository) =>
    slipway(['apply', directory, '--dry-run', ...connection], { env: gitEnv });
  return { run, apply, show };
}

function twoCommits() {
  const repository = Repository.create({ 'profiles.yaml': profiles });
  const first = repository.head;
  return { repository, first, second: repository.commit() };
}

function refused(order: string, remedy: string) {
  return { code: 1, order, warnings: [expect.stringContaining(remedy)], writes: [] };
}

const published = { code: 0, writes: [{ base: 'v1' }] };

describe('apply --yes', () => {
  it("publishes the site's commit or a descendant without a warning", async () => {
    const { repository, first, second } = twoCommits();
    expect(await siteWith([second]).apply(repository)).toMatchObject({
      ...published,
      order: 'SAME',
      warnings: [],
    });
    const result = await siteWith([first.slice(0, 10)]).apply(repository);
    expect(result).toMatchObject({ ...published, order: 'NEWER', warnings: [] });
  });

  it('names the case and its remedy for every other commit', async () => {
    const { repository, first, second } = twoCommits();
    const stale = repository.clone();
    const site = siteWith([repository.commit()]);
    expect(await site.apply(stale)).toEqual(refused('UNKNOWN', 'git pull'));
    stale.git('fetch');
    expect(await site.apply(stale)).toEqual(refused('OLDER', `${second.slice(0, 12)} is older`));
    stale.commit({ README: 'another branch' });
    expect(await site.apply(stale)).toEqual(refused('DIVERGED', 'merge that commit'));
    rmSync(stale.path('.git'), { recursive: true });
    expect(await site.apply(stale)).toEqual(refused('NO_COMMIT', 'apply from a clone'));

    const shallow = repository.clone('--depth', '1');
    const earlier = siteWith([first]);
    expect(await earlier.apply(shallow)).toEqual(refused('SHALLOW', '"git fetch --unshallow"'));
    shallow.git('fetch', '--unshallow');
    expect(await earlier.apply(shallow)).toMatchObject(published);
  });

  it('compares a dirty commit by its hash, and warns that its edits are lost', async () => {
    const { repository, first, second } = twoCommits();
    const site = siteWith([`${second}-dirty`]);
    expect(await site.apply(repository)).toMatchObject({
      ...published,
      warnings: [expect.stringContaining('lost')],
    });
    repository.write({ 'profiles.yaml': `${profiles}#` });
    expect(await site.apply(repository)).toMatchObject({ ...published, warnings: [] });
    repository.git('checkout', first);
    expect(await site.apply(repository)).toEqual(refused('OLDER', 'is older'));
  });

  it('refuses a commit before an undone one, but not that commit or a later one', async () => {
    const { repository, first, second } = twoCommits();
    const late = repository.clone();
    const third = repository.commit();
    late.git('fetch');
    const site = siteWith([first, { commit: third, undoneBy: 'c' }, first]);
    expect(await site.apply(late)).toEqual(
      refused('OLDER', `${second.slice(0, 12)} is older than commit ${third.slice(0, 12)}`),
    );
    expect(await site.apply(repository)).toMatchObject(published);
    repository.commit();
    expect(await site.apply(repository)).toMatchObject(published);
  });

  it('looks past a revision without a commit, and past an undone one', async () => {
    const { repository, first, second } = twoCommits();
    repository.git('checkout', first);
    expect(await siteWith(['', second]).apply(repository)).toEqual(refused('OLDER', 'is older'));
    expect(await siteWith(['', { commit: second, undoneBy: 'c' }, '']).apply(repository)).toMatchObject(
      published,
    );
    rmSync(repository.path('.git'), { recursive: true });
    expect(await siteWith(['', second]).apply(repository)).toMatchObject({ ...published, warnings: [] });
  });
});

describe('an older commit', () => {
  const warnings = [expect.stringContaining('is older')];

  function olderCheckout(over?: Partial<ProposeRevisionResponse>) {
    const { repository, first, second } = twoCommits();
    repository.git('checkout', first);
    return { repository, ...siteWith([second], over) };
  }

  it('is published with --allow-older, after a question, or as a stored revision', async () => {
    const { repository, run, apply } = olderCheckout();
    expect(await apply(repository, '--allow-older')).toMatchObject({ ...published, warnings });
    expect(await run([repository.directory], 'y')).toMatchObject({ ...published, warnings });
    expect(await run(['--revision', 'aaaa', '--yes'])).toMatchObject({ ...published, warnings: [] });
  });

  it('only gets a warning if the setting is false', async () => {
    const { repository, apply } = olderCheckout({ requireNewerCommit: false });
    expect(await apply(repository)).toMatchObject({ ...published, warnings });
  });

  it('fails a dry run only with --yes', async () => {
    const { repository, run, apply } = olderCheckout();
    expect(await apply(repository, '--dry-run')).toEqual(refused('OLDER', 'is older'));
    expect(await run([repository.directory, '--dry-run'])).toMatchObject({ code: 0, warnings, writes: [] });
  });

  it('with the current files passes, and is recorded only with --allow-older', async () => {
    const { repository, apply } = olderCheckout(sameFiles);
    expect(await apply(repository)).toMatchObject({ code: 0, warnings, writes: [] });
    expect((await apply(repository, '--allow-older')).writes).toMatchObject([{ commit: repository.head }]);
  });
});

it('records a newer commit with the current files only with --yes or at a terminal', async () => {
  const { repository, first, second } = twoCommits();
  const { run, apply } = siteWith([first], sameFiles);
  const unchanged = { code: 0, writes: [] };
  expect(await run([repository.directory])).toMatchObject(unchanged);
  expect(await apply(repository, '--dry-run')).toMatchObject(unchanged);
  expect((await apply(repository)).writes).toMatchObject([{ commit: second, commitOnly: true, base: 'v1' }]);
  expect(await run([repository.directory, '--dry-run'], 'y')).toMatchObject(unchanged);
  expect((await run([repository.directory], 'y')).writes).toMatchObject([
    { commit: second, commitOnly: true },
  ]);
  expect(await siteWith([second], sameFiles).apply(repository)).toMatchObject(unchanged);
});

it("titles a change with --message, or else with the subject of a clean checkout's commit, as text", async () => {
  const { repository, first } = twoCommits();
  const subject = '<b>Greet</b> *all* \u001b[31m\u202e%s';
  repository.git(
    'commit',
    '--allow-empty',
    '--author',
    'Ann\u001b[2J B <a@example.net>',
    '-m',
    `${subject}\n\nBody`,
  );
  const { apply, show } = siteWith([first]);
  const author = 'Ann\u001b[2J B';
  expect((await apply(repository)).writes).toMatchObject([{ title: subject, author }]);
  expect((await show(repository)).out).toContain(
    `Change: <b>Greet</b> *all* \\u{1b}[31m\\u{202e}%s (commit ${repository.head.slice(0, 12)}, by Ann\\u{1b}[2J B)\n`,
  );
  expect((await apply(repository, '--message', 'Mine')).writes).toMatchObject([{ title: 'Mine', author }]);
  repository.write({ 'profiles.yaml': `${profiles}#` });
  expect((await apply(repository)).writes).toMatchObject([{ title: undefined, author: undefined }]);
});
