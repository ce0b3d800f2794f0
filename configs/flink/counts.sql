-- Counts the likes, saves and configured sets in one region's log, into the global counter store.
-- submit.sh replaces each ${NAME} by the environment variable of that name.
SET 'pipeline.name' = 'likectl-counts-${LIKECTL_REGION}';
SET 'execution.checkpointing.interval' = '10s';
-- The state has a row for every edge, and cannot be rebuilt from a log that has dropped old records.
SET 'state.backend.type' = 'rocksdb';
SET 'execution.checkpointing.incremental' = 'true';
SET 'execution.checkpointing.externalized-checkpoint-retention' = 'RETAIN_ON_CANCELLATION';
-- A popular item's row is written once a second, not once a like.
SET 'table.exec.mini-batch.enabled' = 'true';
SET 'table.exec.mini-batch.allow-latency' = '1s';
SET 'table.exec.mini-batch.size' = '20000';

-- For a Kafka with TLS or a login, add its client's settings here, each after 'properties.'.
CREATE TABLE events (
  v INT, user_id STRING, item_id STRING, `type` SMALLINT, action STRING, counter STRING, clock STRING
) WITH (
  'connector' = 'kafka',
  'topic' = '${LIKECTL_KAFKA_TOPIC}',
  'properties.bootstrap.servers' = '${LIKECTL_KAFKA_ADDRS}',
  'scan.startup.mode' = 'earliest-offset',
  'format' = 'json',
  'json.ignore-parse-errors' = 'true'
);

CREATE TABLE like_counts (
  counter SMALLINT, item_type SMALLINT, item_id BIGINT, region STRING, `count` BIGINT, version BIGINT, as_of TIMESTAMP(3),
  PRIMARY KEY (counter, item_type, item_id, region) NOT ENFORCED
) WITH (
  'connector' = 'jdbc',
  'url' = '${GLOBAL_JDBC_URL}',
  'username' = '${PGUSER}',
  'password' = '${PGPASSWORD}',
  'table-name' = 'like_counts',
  'sink.buffer-flush.max-rows' = '1000'
);

-- The log names a configured counter by its stored number.
CREATE TEMPORARY VIEW operations AS
SELECT
  CAST(CASE counter WHEN 'likes' THEN 1 WHEN 'saves' THEN 4 ELSE TRY_CAST(counter AS SMALLINT) END AS SMALLINT) AS counter,
  `type` AS item_type,
  TRY_CAST(item_id AS BIGINT) AS item_id, TRY_CAST(user_id AS BIGINT) AS user_id, TRY_CAST(clock AS BIGINT) AS clock, action
FROM events
WHERE v = 1 AND action IN ('like', 'unlike');

-- The greatest clock wins, and of equal clocks the unlike. So duplicates and order change nothing.
CREATE TEMPORARY VIEW edges AS
SELECT counter, item_type, item_id, COUNT(*) AS records,
  MAX(CASE action WHEN 'like' THEN clock ELSE 0 END) > MAX(CASE action WHEN 'unlike' THEN clock ELSE 0 END) AS liked
FROM operations
WHERE counter > 0 AND item_type > 0 AND item_id > 0 AND user_id > 0 AND clock > 0
GROUP BY counter, item_type, item_id, user_id;

INSERT INTO like_counts
SELECT counter, item_type, item_id, '${LIKECTL_REGION}', COUNT(*) FILTER (WHERE liked), SUM(records), LOCALTIMESTAMP
FROM edges
GROUP BY counter, item_type, item_id;
