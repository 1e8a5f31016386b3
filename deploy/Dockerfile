# An image for your application, its nodes and its hub. Copy this file, .dockerignore and Conclave's tarball into your project.
FROM node:24-slim
# A new volume of Docker gets the owner of the folder that it covers.
RUN install -d -o node -g node /data /store /backups
WORKDIR /app
COPY package.json package-lock.json conclave-*.tgz ./
RUN test -f conclave-[0-9]*.tgz || { echo 'Copy exactly one conclave-VERSION.tgz into the project.' >&2; exit 1; }
# The lockfile may name a tarball or a clone outside the image, which `npm ci` cannot find. Other packages keep their locked versions.
RUN npm install --omit=dev --no-audit --no-fund ./conclave-[0-9]*.tgz
COPY . .
ENV PATH=/app/node_modules/.bin:$PATH
USER 1000:1000
