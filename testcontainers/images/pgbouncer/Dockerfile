FROM debian:bookworm
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends pgbouncer >/dev/null \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /usr/share/doc /usr/share/man && chmod 755 /etc/pgbouncer
USER postgres
CMD ["pgbouncer", "/etc/pgbouncer/pgbouncer.ini"]
