# Debian with systemd as its first process. It needs --cap-add SYS_ADMIN, for its own cgroup and the units' mounts.
FROM debian:bookworm
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends systemd >/dev/null && rm -rf /var/lib/apt/lists/*
ENV container=docker
CMD for group in /sys/fs/cgroup /sys/fs/cgroup/systemd; do [ ! -d $group ] || mount -o remount,bind,rw $group; done; \
    exec /lib/systemd/systemd
