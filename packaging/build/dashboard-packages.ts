// Names the development dependencies that ship inside the dashboard's bundle.

export const dashboardPackages: readonly string[] = ['preact', 'uplot'];
