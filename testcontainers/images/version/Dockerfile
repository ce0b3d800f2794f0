# Another version of a server, from conda-forge, in front of the base image's. Its programs need their original path.
ARG BASE
FROM $BASE
ARG PREFIX
COPY programs $PREFIX
ENV PATH=$PREFIX/bin:$PATH
RUN sample=$PREFIX/share/postgresql.conf.sample && if [ -f "$sample" ]; then echo "listen_addresses = '*'" >>"$sample"; fi
