# syntax=docker/dockerfile:1
# The images. The cache mounts need BuildKit (Docker's buildx plugin) or buildah:
#
#   docker build --target broker   -t cmq-broker:0.6.0 .
#   docker build --target operator -t cmq-operator:0.6.0 .
#   docker build --target cli      -t cmq-cli:0.6.0 .
#
# Both bases can be others, such as mirrors; the second needs the C library and certificates, nothing else.
# .ci/release/image replaces a build stage with a program that is built already.
ARG RUST_IMAGE=docker.io/library/rust:1.100-bookworm
ARG BASE_IMAGE=gcr.io/distroless/cc-debian13:nonroot

FROM ${RUST_IMAGE} AS source
WORKDIR /src
COPY . .
# The base image has no mkdir.
RUN mkdir -p /out/data /out/licenses && cp LICENSE /out/licenses
ENV CARGO_INCREMENTAL=0

# Each program is built by itself: a build of the whole workspace would switch on what tests need.
FROM source AS build-broker
# true: with profile-guided optimization. The broker is faster, and its build takes about three times as long.
ARG PGO=false
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target,id=target-broker \
    if [ "$PGO" = true ]; then \
        rustup component add llvm-tools && broker/build-pgo && install -D target/pgo/cmq-broker /out/cmq-broker; \
    else \
        cargo build --locked --release -p cmq-broker && install -D target/release/cmq-broker /out/cmq-broker; \
    fi

FROM source AS build-operator
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target,id=target-operator \
    cargo build --locked --release -p cmq-operator && install -D target/release/cmq-operator /out/cmq-operator

FROM source AS build-cli
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target,id=target-cli \
    cargo build --locked --release -p cmq-cli && install -D target/release/cmq /out/cmq-cli

FROM ${BASE_IMAGE} AS cli
LABEL org.opencontainers.image.title="cmq-cli" \
      org.opencontainers.image.description="The command line of CMQ, which also runs handlers for queues" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build-cli /out/licenses /usr/share/licenses/cmq
COPY --from=build-cli /out/cmq-cli /usr/local/bin/cmq
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/cmq"]

FROM ${BASE_IMAGE} AS operator
LABEL org.opencontainers.image.title="cmq-operator" \
      org.opencontainers.image.description="Operator of CMQ brokers and queues" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build-operator /out/licenses /usr/share/licenses/cmq
COPY --from=build-operator /out/cmq-operator /usr/local/bin/cmq-operator
USER 65532:65532
EXPOSE 8080
ENTRYPOINT ["/usr/local/bin/cmq-operator"]

FROM ${BASE_IMAGE} AS broker
LABEL org.opencontainers.image.title="cmq-broker" \
      org.opencontainers.image.description="A message queue that speaks the protocols of SQS, SNS and CMQ" \
      org.opencontainers.image.licenses="Apache-2.0"
# A new volume inherits this owner. There is no VOLUME, which would give every container an anonymous one.
COPY --from=build-broker --chown=65532:65532 /out/data /data
COPY --from=build-broker /out/licenses /usr/share/licenses/cmq
COPY --from=build-broker /out/cmq-broker /usr/local/bin/cmq-broker
# Selects the defaults of broker/src/container.rs.
ENV CMQ_IN_CONTAINER=true
USER 65532:65532
EXPOSE 9324 9325 9326 9327
HEALTHCHECK --interval=5s --timeout=10s --start-period=10m --retries=6 CMD ["/usr/local/bin/cmq-broker", "health"]
ENTRYPOINT ["/usr/local/bin/cmq-broker"]
