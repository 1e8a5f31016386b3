# An image for your application, its nodes and its hub. Copy this file, .dockerignore and Conclave's tarball into your project.
FROM node:26-slim AS project
WORKDIR /project
COPY . rest
# The installation gets its own files, so that Docker's cache skips it after an edit of the sources.
# With workspaces, local packages, patches or install scripts, it may need any file.
RUN if paste -s rest/package.json | sed -E 's/"conclave" *: *"[^"]*"//g' | cat - rest/pnpm-workspace.yaml 2>/dev/null \
    | grep -Eq -e '"workspaces"|^packages:|[Pp]atch' -e '(install|prepublish|preprepare|postprepare)" *:|"dependencies" *: *"' \
      -e '(file|link|portal):|: *"\.\.?/[^."]*"|\.(tgz|tar|tar\.gz)"|ependencies" *: *\{[^}]*: *"\.' || [ -e rest/binding.gyp ]; \
  then mv rest install && mkdir rest; \
  else mkdir install && cd rest && for name in package.json package-lock.json npm-shrinkwrap.json pnpm-*.yaml .pnpmfile.* \
    yarn.lock .yarn .yarnrc* bun.lock* bunfig.toml .npmrc conclave-*.tgz patches prisma; \
    do [ ! -e "$name" ] || mv "$name" ../install; done; fi

FROM node:26-slim
# A new volume of Docker gets the owner of the folder that it covers.
RUN install -d -o node -g node /data /store /backups
WORKDIR /app
COPY --from=project /project/install .
RUN test -f conclave-[0-9]*.tgz || { echo 'Copy exactly one conclave-VERSION.tgz into the project.' >&2; exit 1; }
# The project may name a tarball or a clone outside the image. The script `prepare` needs development tools, such as husky.
# npm and npx refuse to run while `devEngines` names another package manager or Node.js version.
# The lockfile chooses the package manager, and package.json its version. Other packages keep their locked versions.
# The temporary home keeps the caches out of the image.
RUN export HOME="$(mktemp -d)" DO_NOT_TRACK=1 YARN_ENABLE_TELEMETRY=0 npm_config_update_notifier=false \
  && version=$(node -p "const { devEngines, ...manifest } = require('./package.json'); \
    fs.writeFileSync('package.json', JSON.stringify(manifest, null, 2)); \
    manifest.packageManager?.split(/[@+]/)[1] ?? devEngines?.packageManager?.version?.split('+')[0] ?? ''") \
  && npm pkg delete devDependencies.conclave scripts.prepare \
  && npm pkg set dependencies.conclave="file:$(echo ./conclave-[0-9]*.tgz)" \
  && if [ -f pnpm-lock.yaml ]; then npx --yes "pnpm@${version:-10}" install --prod --no-frozen-lockfile; \
  elif [ -f bun.lock ] || [ -f bun.lockb ]; then npx --yes "bun@${version:-1}" install --omit=dev; \
  elif grep -qs ^__metadata: yarn.lock; then \
    YARN_NODE_LINKER=node-modules npx --yes --package "@yarnpkg/cli-dist@${version:-4}" yarn workspaces focus --all --production; \
  elif [ -f yarn.lock ]; then npx --yes "yarn@${version:-1}" install --production; \
  else npm install --omit=dev --no-audit --no-fund; fi \
  && rm -rf "$HOME"
COPY --from=project /project/rest .
ENV PATH=/app/node_modules/.bin:$PATH
USER 1000:1000
