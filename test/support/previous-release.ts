// Names the latest release before this version. The upgrade test builds it from git.

export const previousRelease = { version: '0.5.0', commit: '573d7860dcbba9e2f49abac14b49c92ec84c60cb' };
