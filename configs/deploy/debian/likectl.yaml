# Tier 1 on SQLite. `likectl config init --tier N` prints the other keys.
# Put passwords into /etc/default/likectl, such as PGPASSWORD=...
embedded: true
data: /var/lib/likectl
listen: 127.0.0.1:8080
