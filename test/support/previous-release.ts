// Names the latest release before this version. The upgrade test builds it from git.

export const previousRelease = { version: '0.4.0', commit: '95d468ce500cc1d4271a3c93348f4f4270dd3662' };
