#!/bin/sh
# Stand-in for Kafka's script of this name: connect-mirror-maker.sh PROPERTIES
exec kafka-java org.apache.kafka.connect.mirror.MirrorMaker "$@"
