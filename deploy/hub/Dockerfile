# An image for three hubs, with Conclave, Java and Apache ZooKeeper. Build it in a folder with Conclave's tarball:
# docker build --file deploy/hub/Dockerfile .
FROM node:26-slim AS java
# Java's package needs this folder, which slim images may lack.
RUN mkdir -p /usr/share/man/man1 && apt-get update \
  && apt-get install -y --no-install-recommends default-jre-headless && rm -r /var/lib/apt/lists/*

FROM java AS build
RUN apt-get update && apt-get install -y --no-install-recommends maven
WORKDIR /app
COPY conclave-*.tgz ./
RUN test -f conclave-[0-9]*.tgz || { echo 'Copy exactly one conclave-VERSION.tgz into this folder.' >&2; exit 1; }
RUN npm install --prefix . --no-audit --no-fund ./conclave-[0-9]*.tgz && rm conclave-*.tgz
RUN mv "$(node_modules/.bin/conclave ensemble install --out .)" zookeeper

FROM java
# A new volume of Docker gets the owner of the folder that it covers.
RUN install -d -o node -g node /data /store /backups
COPY --from=build /app /app
WORKDIR /app
ENV PATH=/app/node_modules/.bin:$PATH CONCLAVE_ZOOKEEPER_HOME=/app/zookeeper
USER 1000:1000
CMD ["node", "--no-memory-reducer", "/app/node_modules/conclave/bin/conclave.js", "hub", "--data=/data", "--host=0.0.0.0"]
