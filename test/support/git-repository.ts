// Creates git repositories that depend on neither the user's settings nor the directories around them.

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from './temporary-directory.ts';

export const gitEnv: Readonly<Record<string, string>> = {
  PATH: process.env.PATH ?? '',
  GIT_CEILING_DIRECTORIES: tmpdir(),
  GIT_CONFIG_NOSYSTEM: '1',
  GIT_CONFIG_GLOBAL: '/dev/null',
  GIT_ALLOW_PROTOCOL: 'file',
  GIT_AUTHOR_NAME: 'test',
  GIT_AUTHOR_EMAIL: 'test@example.net',
  GIT_COMMITTER_NAME: 'test',
  GIT_COMMITTER_EMAIL: 'test@example.net',
};

type Files = Readonly<Record<string, string>>;

export class Repository {
  readonly directory: string;

  /** Creates a repository on the branch main, and commits the files. */
  static create(files: Files, ...initFlags: string[]): Repository {
    const repository = new Repository(temporaryDirectory());
    repository.git('init', '--initial-branch', 'main', ...initFlags);
    repository.commit(files);
    return repository;
  }

  constructor(directory: string) {
    this.directory = directory;
  }

  get head(): string {
    return this.git('rev-parse', 'HEAD');
  }

  /** Returns the trimmed output. Throws if git fails. */
  git(...args: string[]): string {
    return execFileSync('git', args, {
      cwd: this.directory,
      env: gitEnv,
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim();
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  write(files: Files): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(this.path(name)), { recursive: true });
      writeFileSync(this.path(name), content);
    }
  }

  /** Commits the files and all other edits, and returns the commit's hash. */
  commit(files: Files = {}): string {
    this.write(files);
    this.git('add', '--all');
    this.git('commit', '--allow-empty', '--message', 'Change the files');
    return this.head;
  }

  clone(...flags: string[]): Repository {
    const clone = new Repository(temporaryDirectory());
    clone.git('clone', ...flags, `file://${this.directory}`, '.');
    return clone;
  }

  /** Commits another repository as a submodule. */
  addSubmodule(name: string, { directory }: Repository): void {
    this.git('submodule', 'add', directory, name);
    this.git('submodule', 'update', '--init', '--recursive');
    this.commit();
  }
}
