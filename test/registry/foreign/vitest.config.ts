import { defineConfig } from 'vitest/config'

// Only `npm run test:foreign` runs these files, because it builds their programs.
export default defineConfig({
  test: {
    include: ['test/registry/foreign/*.foreign.ts'],
    tags: [
      { name: 'java', description: 'Needs Maven and a JDK.' },
      { name: 'go', description: 'Needs Go.' },
    ],
    server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
    reporters: ['verbose'],
    maxWorkers: 1,
    testTimeout: 1_200_000,
  },
})
