// Names the latest release before this version. The upgrade test builds it from git.

export const previousRelease = { version: '0.6.0', commit: '4fc358ac5a85adb46317c2040cf264cfbbb6263b' };
