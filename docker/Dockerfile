# The program in a container. From the root of the project:
#
#   docker build -t gossamer -f docker/Dockerfile .
#   docker run --rm gossamer simulate

FROM debian:bookworm-slim AS build
WORKDIR /src
COPY --from=mambaorg/micromamba /bin/micromamba /usr/local/bin/
COPY --from=mambaorg/micromamba /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY scripts/install_toolchain.sh scripts/install_deps.sh scripts/conda.sh scripts/
RUN scripts/install_toolchain.sh \
 && scripts/install_deps.sh \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends patchelf
COPY . .
RUN cmake --preset release -DGOSSAMER_BUILD_TESTS=OFF -DGOSSAMER_WARNINGS=OFF \
 && cmake --build --preset release -j "$(scripts/jobs.sh)" \
 && cmake --install build/release --prefix /opt/gossamer --strip \
 && docker/collect_libraries.sh /opt/gossamer

FROM debian:bookworm-slim
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
      ca-certificates gnuplot-nox iproute2 libopenmpi3 socat tini \
 && apt-get clean && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 1000 --create-home gossamer \
 && install -d -o gossamer -g gossamer /results
COPY --from=build /opt/gossamer /opt/gossamer
COPY docker/entrypoint.sh docker/member.sh docker/serve.sh docker/status.sh docker/health.sh docker/unfinished.sh \
     /opt/gossamer/docker/
RUN echo /opt/gossamer/lib >/etc/ld.so.conf.d/gossamer.conf \
 && ldconfig \
 && ln -s /opt/gossamer/bin/gossamer /usr/local/bin/gossamer \
 && gossamer --version

# Runs land below /results. One thread a trainer: BLAS must not take more on its own.
WORKDIR /results
ENV OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1
HEALTHCHECK --interval=60s --timeout=10s --start-period=60s CMD ["/opt/gossamer/docker/health.sh"]
ENTRYPOINT ["/opt/gossamer/docker/entrypoint.sh"]
CMD ["--help"]
