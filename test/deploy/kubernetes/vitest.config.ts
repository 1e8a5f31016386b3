import { defineConfig } from 'vitest/config'

// Only `npm run test:kubernetes` runs this file, because it builds the images and creates the network namespace.
export default defineConfig({
  test: {
    include: ['test/deploy/kubernetes/*.kubernetes.ts'],
    server: { deps: { external: [/\/packages\/[^/]+\/dist\//, /\/scripts\/[\w-]+\.mjs$/] } },
    reporters: ['verbose'],
    testTimeout: 3_600_000,
    hookTimeout: 3_600_000,
  },
})
