version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      production:
        dependency-type: production
        update-types: [minor, patch]
      development:
        dependency-type: development
        update-types: [minor, patch]
    ignore:
      # The types are those of the oldest supported Node.js.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]
      # vite and vitest are pinned as a pair, and are moved by hand. Security updates still arrive.
      - dependency-name: "vite*"
        update-types:
          ["version-update:semver-major", "version-update:semver-minor", "version-update:semver-patch"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
