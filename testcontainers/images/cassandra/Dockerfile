FROM likectl/jre:17
COPY libs /opt/cassandra/lib
COPY cassandra.yaml.in logback.xml jvm17.options /etc/cassandra/
COPY docker-entrypoint.sh /usr/local/bin/
# One trial run at build time dumps a class archive (AppCDS).
RUN useradd --system --uid 999 --user-group cassandra && chown cassandra /opt/cassandra \
 && mkdir -p /var/lib/cassandra && ln -s jamm-0.4.0.jar /opt/cassandra/lib/jamm.jar \
 && export CASSANDRA_CDS=-XX:ArchiveClassesAtExit=/opt/cassandra/cassandra.jsa \
 && ( docker-entrypoint.sh cassandra >/tmp/c.log 2>&1 & P=$!; \
      for i in $(seq 600); do grep -q "state jump to NORMAL" /tmp/c.log && break; sleep 0.1; done; sleep 2; kill $P; wait $P || true ) \
 && rm -rf /var/lib/cassandra/* && (ls -l /opt/cassandra/*.jsa || (tail -20 /tmp/c.log; exit 1)) && rm /tmp/c.log
EXPOSE 9042
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["cassandra","-f"]
