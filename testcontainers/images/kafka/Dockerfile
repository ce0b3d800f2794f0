FROM likectl/jre:17
COPY libs /opt/kafka/libs
COPY log4j2.xml cds.properties /opt/kafka/config/
COPY kafka-java kafka-storage connect-mirror-maker.sh /opt/kafka/bin/
COPY run /etc/kafka/docker/run
ENV PATH=/opt/kafka/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# One trial run at build time dumps a class archive (AppCDS): start-up 2 to 3 times faster.
RUN mkdir -p /var/lib/kafka/data \
 && export KAFKA_HEAP_OPTS="-Xmx256m -Xms256m" KAFKA_LOG_DIRS=/tmp/kd \
 && ( KAFKA_JVM_PERFORMANCE_OPTS="-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:ArchiveClassesAtExit=/opt/kafka/storage.jsa" \
      kafka-storage format -t 5L6g3nShT-eMCtK--X86sw -c /opt/kafka/config/cds.properties >/dev/null ) \
 && ( KAFKA_JVM_PERFORMANCE_OPTS="-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:ArchiveClassesAtExit=/opt/kafka/kafka.jsa" \
      kafka-java kafka.Kafka /opt/kafka/config/cds.properties >/tmp/k.log 2>&1 & P=$!; \
      for i in $(seq 300); do grep -q "Kafka Server started" /tmp/k.log && break; sleep 0.1; done; kill $P; wait $P || true ) \
 && rm -rf /tmp/kd /tmp/k.log && ls -l /opt/kafka/*.jsa \
 && useradd --uid 1000 appuser && chown -R appuser /var/lib/kafka /opt/kafka/config
USER appuser
EXPOSE 9092
CMD ["/etc/kafka/docker/run"]
