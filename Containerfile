# After `cargo xtask release`: podman build --format docker --file Containerfile target/container
# Images of Podman's own format have no health check.
FROM scratch
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 tmp /tmp
COPY ca-certificates.crt /etc/ssl/certs/
COPY notices /usr/share/doc/strongroom/
COPY strongroom /
# There is no shell, but `podman exec` and `kubectl exec` find `strongroom` by its name.
ENV PATH=/
USER 65532:65532
VOLUME /data
EXPOSE 4599
HEALTHCHECK --interval=2s CMD ["/strongroom", "status", "--data", "/data"]
ENTRYPOINT ["/strongroom"]
CMD ["dev", "--data", "/data", "--listen", "0.0.0.0:4599"]
