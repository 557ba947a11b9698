# docker build -f deploy/Dockerfile -t mq-raft .
FROM node:26-bookworm-slim AS package
WORKDIR /source
COPY . .
RUN mkdir /package && npm pack --pack-destination /package

FROM node:26-bookworm-slim
COPY --from=package /package /package
RUN npm install --global /package/*.tgz && npm cache clean --force && rm -r /package \
 && node "$(npm root --global)/mq-raft/deploy/warm-programs.mjs" \
 && install -d -o node -g node /data
# The user "node", by number so that runAsNonRoot can verify it.
USER 1000:1000
VOLUME /data
# gRPC, RocketMQ 4, peers, HTTP; name server
EXPOSE 8081 10911 10912 9910 9876
# Either server, or the command line
CMD ["mq-raft", "--help"]
