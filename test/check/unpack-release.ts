// Builds the release of HEAD, and replaces dist/ with its programs, so that all suites and images share one compilation.
// If the sources have uncommitted changes, that dist/ is stale, and the smoke test builds another.

import { rmSync } from 'node:fs';
import { projectRoot } from '../../cli/files/project-root.ts';
import { unpackReleaseBuild } from '../support/release-folder.ts';

rmSync(`${projectRoot()}/dist`, { recursive: true, force: true });
await unpackReleaseBuild(projectRoot());
