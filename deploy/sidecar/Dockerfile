# Build deploy/Dockerfile first, then run: docker build -t settee-sidecar:0.5.0 deploy/sidecar
ARG BASE=node:26-slim
ARG SETTEE=settee:0.5.0

FROM $SETTEE AS settee

# The control plane's image lacks nft, and sets variables that a sidecar does not have.
FROM $BASE
RUN apt-get update \
 && apt-get install -y --no-install-recommends nftables iproute2 \
 && rm -rf /var/lib/apt/lists/*
COPY --from=settee /opt/settee /opt/settee
COPY run.sh /opt/settee/run-sidecar.sh
USER 1337:1337
ENV PATH=/opt/settee/node_modules/.bin:$PATH
ENTRYPOINT ["sh", "/opt/settee/run-sidecar.sh"]
