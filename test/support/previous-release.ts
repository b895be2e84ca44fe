// Names the latest release before this version. The upgrade test builds it from git.

export const previousRelease = {
  version: '0.7.0',
  commit: 'ee4892b52e88f84e911398e94487d1cead88aef1',
  /** The version of Node.js in its agent packages. */
  node: '24.24.0',
};
