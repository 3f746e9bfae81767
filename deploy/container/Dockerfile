# Built by `cargo xtask image`, which fills root/ from this machine: nothing is pulled.
FROM scratch
COPY root/ /
# A new volume takes its owner from the folder that it is mounted on.
COPY --chown=10001:10001 volumes/ /
LABEL org.opencontainers.image.title="Tandem" org.opencontainers.image.licenses="Apache-2.0"
ENV PATH=/usr/bin
USER 10001:10001
CMD ["tandem", "--help"]
