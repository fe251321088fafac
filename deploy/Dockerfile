# An image of a node, from a release's tarball:
#
#   npm pack && docker build -f deploy/Dockerfile -t catenary:0.5.0 .
FROM node:26-trixie-slim
COPY catenary-*.tgz /tmp/catenary.tgz
# the native parts come in the packages: no script has to run, and nothing is compiled
RUN npm install --global --ignore-scripts --no-audit --no-fund /tmp/catenary.tgz && npm cache clean --force && rm /tmp/catenary.tgz
# what is written goes to a volume
RUN install -d -o node -g node /data
USER 1000
VOLUME /data
EXPOSE 4001 9464
ENTRYPOINT ["catenary"]
CMD ["--help"]
