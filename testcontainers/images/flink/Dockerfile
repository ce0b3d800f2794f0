FROM likectl/jre:17
# configs/flink/submit.sh compiles a Java file.
RUN apt-get update -qq && mkdir -p /usr/share/man/man1 \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends openjdk-17-jdk-headless >/dev/null \
 && rm -rf /var/lib/apt/lists/*
COPY dist libs /opt/flink/lib/
COPY run /usr/local/bin/
ENV FLINK_HOME=/opt/flink
CMD ["run"]
