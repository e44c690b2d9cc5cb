# syntax=docker/dockerfile:1
# A Meridian node: a static program that contains root certificates and time zones. To trust your own certificate authority, mount its
# certificate and set SSL_CERT_FILE to its path. From the repository's root:
#
#   make build && docker build -f deploy/docker/Dockerfile -t meridian .
#
# The program is built outside the image, by the same command as a release, so the image is reproducible (with SOURCE_DATE_EPOCH set
# and --output type=oci,rewrite-timestamp=true).
#
# To compose recordings and HLS, and to transcode for encoders, a node needs ffmpeg. This image has Debian's, and is not reproducible:
#
#   make build && docker build -f deploy/docker/Dockerfile --target ffmpeg -t meridian:ffmpeg .
FROM debian:12-slim AS ffmpeg
RUN apt-get update && apt-get install --yes --no-install-recommends ffmpeg && rm -rf /var/lib/apt/lists/*
# The rest is that of the last stage.
COPY --chmod=0755 bin/meridian /meridian
COPY --chown=65532:65532 deploy/docker/data /var/lib/meridian
USER 65532:65532
VOLUME /var/lib/meridian
ENV TMPDIR=/var/lib/meridian
EXPOSE 7880/tcp 7946/udp 7882/udp 7881/tcp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/meridian", "edge", "--url", "http://127.0.0.1:7880"]
ENTRYPOINT ["/meridian"]
CMD ["serve", "--config", "/etc/meridian/meridian.yaml"]

FROM scratch
COPY --chmod=0755 bin/meridian /meridian
# A user other than root, as a number because there is no /etc/passwd. It can write to the volume, which inherits its owner from this folder.
COPY --chown=65532:65532 deploy/docker/data /var/lib/meridian
USER 65532:65532
VOLUME /var/lib/meridian
# There is no /tmp.
ENV TMPDIR=/var/lib/meridian
EXPOSE 7880/tcp 7946/udp 7882/udp 7881/tcp
# On SIGTERM the node drains. Allow more time than node.drain_deadline (docker stop --time 80).
STOPSIGNAL SIGTERM
# For a node with TLS use its name, in a compose file: test: [CMD, /meridian, edge, --url, https://us-east-1.example.org]
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/meridian", "edge", "--url", "http://127.0.0.1:7880"]
ENTRYPOINT ["/meridian"]
CMD ["serve", "--config", "/etc/meridian/meridian.yaml"]
